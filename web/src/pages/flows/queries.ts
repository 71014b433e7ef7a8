import { useQuery } from '@tanstack/react-query'
import { api, body, type Schemas } from '../../api/client'

export const useFlows = () =>
  useQuery({ queryKey: ['flows'], queryFn: () => body(api.GET('/api/v1/flows')), refetchInterval: 2000 })

export const useConnectors = () =>
  useQuery({ queryKey: ['connectors'], queryFn: () => body(api.GET('/api/v1/connectors')) })

// named returns the parameters of a request about a flow or a connector.
export const named = (id: string) => ({ params: { path: { id } } })

export const useProducts = (): Schemas['Product'][] =>
  useQuery({ queryKey: ['products'], queryFn: () => body(api.GET('/api/v1/connector-products')), staleTime: Infinity })
    .data?.items ?? []

// productOf goes by the type if the broker knows no more, as for a connector of flow_file.
export const productOf = (
  all: Schemas['Product'][],
  c?: Partial<Schemas['FlowConnector']>,
): Schemas['Product'] | undefined => all.find((p) => (c?.product ? p.name === c.product : p.type === c?.type))
