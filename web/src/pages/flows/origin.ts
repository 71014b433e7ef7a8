// recordTopics is how the internal topics begin under which a source queues its records.
const recordTopics = '$flow/results/$source/'

// originOf returns where a message of a flow has come from, for people.
export const originOf = (topic: string) => (topic.startsWith(recordTopics) ? 'Kafka record' : topic)
