import { useQuery } from '@tanstack/react-query'
import { api, body, type Schemas } from '../../api/client'

export type Learning = Schemas['LearningStatus']
export type Trial = Schemas['TrialStatus']

// whileRunning returns the milliseconds between requests. Each one merges the whole record, so a large one is fetched less often.
function whileRunning({ state: { data } }: { state: { data?: { state: string; requests: number } } }) {
  return data?.state === 'running' && Math.max(3000, data.requests)
}

// All keys begin with 'learned', so that one change refreshes everything that depends on the record.
export const useLearning = () =>
  useQuery({
    queryKey: ['learned', 'status'],
    queryFn: () => body(api.GET('/api/v1/rules/learning')),
    refetchInterval: whileRunning,
  })

export const useTrial = () =>
  useQuery({
    queryKey: ['learned', 'trial'],
    queryFn: () => body(api.GET('/api/v1/rules/trial')),
    refetchInterval: whileRunning,
  })
