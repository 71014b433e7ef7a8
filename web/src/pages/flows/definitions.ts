import { useQuery, useQueryClient } from '@tanstack/react-query'
import { api, body } from '../../api/client'

// useDefinitions returns the names of all schemas, and the schemas and validations that the console has made.
export const useDefinitions = () =>
  useQuery({
    queryKey: ['validations', 'definitions'],
    queryFn: async () => {
      const [{ items }, made] = await Promise.all([
        body(api.GET('/api/v1/schemas')),
        body(api.GET('/api/v1/validation-definitions')),
      ])
      return {
        names: items.filter((name) => name !== 'Sparkplug B'),
        schemas: new Map(Object.entries(made.schemas)),
        validations: new Map(Object.entries(made.validations)),
      }
    },
  }).data

export function useRefresh(): () => Promise<unknown> {
  const client = useQueryClient()
  return () => Promise.all(['validations', 'schemas'].map((key) => client.invalidateQueries({ queryKey: [key] })))
}
