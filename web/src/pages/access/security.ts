import { useMutation, useQuery, useQueryClient } from '@tanstack/react-query'
import { api, body, Problem } from '../../api/client'
import { sayError } from '../../ui/toast'
import { sayEnded } from './removal'

// Dynamic security is Mosquitto's: the same commands as on its topic $CONTROL/dynamic-security/v1.

export type SecurityClient = {
  username: string
  clientid?: string
  textname?: string
  disabled?: boolean
  roles?: { rolename: string }[]
  groups?: { groupname: string }[]
}

export type SecurityGroup = {
  groupname: string
  textname?: string
  roles?: { rolename: string }[]
  clients?: { username: string }[]
}

export type Rule = { acltype: string; topic: string; priority?: number; allow: boolean }
export type SecurityRole = { rolename: string; textname?: string; acls?: Rule[] }

type Lists = { clients: SecurityClient; groups: SecurityGroup; roles: SecurityRole }

// useSecurity returns the clients, groups or roles. `off` says that dynamic security is not used.
export function useSecurity<Kind extends keyof Lists>(kind: Kind) {
  const found = useQuery({
    queryKey: ['security', kind],
    queryFn: async () => {
      const answer = await body(api.GET('/api/v1/dynamic-security/{kind}', { params: { path: { kind } } }))
      const data = answer.responses[0]?.data as Partial<Record<Kind, Lists[Kind][]>> | undefined
      return data?.[kind] ?? []
    },
  })
  return { ...found, off: Problem.is(found.error, 'no_dynamic_security') }
}

export type Command = { command: string } & Record<string, unknown>

// useRun sends a command that needs no dialog. If it fails, a note says why.
export function useRun(): (c: Command) => void {
  const command = useCommand()
  return (c) => command.mutate([c], { onError: sayError })
}

// useCommand sends commands, and fails if one of them does.
export function useCommand(done?: () => void) {
  const client = useQueryClient()
  return useMutation({
    mutationFn: async (commands: Command[]) => {
      const { responses, ended } = await body(api.POST('/api/v1/dynamic-security', { body: { commands } }))
      const failed = responses.find((r) => r.error)
      if (failed) {
        throw new Problem(409, 'command_failed', failed.error ?? '')
      }
      if (ended) {
        sayEnded(String(commands[0]?.username), ended)
      }
    },
    onSuccess: () => done?.(),
    onSettled: () => client.invalidateQueries({ queryKey: ['security'] }),
  })
}
