import { useQuery } from '@tanstack/react-query'
import { api, body, type Schemas } from '../../api/client'

export type Learning = Schemas['LearningStatus']
export type Trial = Schemas['TrialStatus']

const pollMilliseconds = 3000
const whileRunning = (query: { state: { data?: { state: string } } }) =>
  query.state.data?.state === 'running' ? pollMilliseconds : false

// All keys begin with 'learned', so that one change refreshes everything that depends on the record.
export const useLearning = () => useQuery({
  queryKey: ['learned', 'status'], queryFn: () => body(api.GET('/api/v1/rules/learning')), refetchInterval: whileRunning,
})

export const useTrial = () => useQuery({
  queryKey: ['learned', 'trial'], queryFn: () => body(api.GET('/api/v1/rules/trial')), refetchInterval: whileRunning,
})
