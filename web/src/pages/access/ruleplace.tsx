import { Link } from '@tanstack/react-router'
import type { Schemas } from '../../api/client'

export function RulePlace({ rule }: { rule: Schemas['RuleReference'] }) {
  const place = rule.line ? `${rule.file}, line ${rule.line}` : `${rule.file}${rule.role ? `, role ${rule.role}` : ''}`
  return rule.line ? (
    <Link to="/access" search={{ part: 'rules', file: rule.file, line: String(rule.line) }}>
      {place}
    </Link>
  ) : rule.role ? (
    <Link to="/access" search={{ part: 'roles' }}>
      {place}
    </Link>
  ) : (
    <>{place}</>
  )
}
