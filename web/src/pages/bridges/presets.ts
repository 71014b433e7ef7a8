export type Options = Record<string, string>
type Preset = { label: string; address: string; topics: string; options: Options; certificate?: boolean }

const tls = { bridge_tls_use_os_certs: 'true' }
const v5 = { ...tls, bridge_protocol_version: 'mqttv50' }
const topics = 'sensors/# out\ncommands/# in'

export const plain: Preset = {
  label: 'Unio, Mosquitto or other',
  address: 'mqtt.example.com:1883',
  topics,
  options: {},
}

// presets has examples and first values for each bridge_preset. The broker sets the service's limits.
export const presets: Record<string, Preset> = {
  '': plain,
  aws: {
    label: 'AWS IoT Core',
    address: 'example-ats.iot.eu-central-1.amazonaws.com:8883',
    topics,
    options: tls,
    certificate: true,
  },
  azure: {
    label: 'Azure IoT Hub',
    address: 'example.azure-devices.net:8883',
    options: tls,
    certificate: true,
    topics: '"" out 1 telemetry devices/site-7/messages/events/',
  },
  emqx: { label: 'EMQX', address: 'emqx.example.com:8883', topics, options: v5 },
  hivemq: { label: 'HiveMQ', address: 'example.s1.eu.hivemq.cloud:8883', topics, options: v5 },
}

export const pems: Options = { ca_pem: 'CA certificates', cert_pem: 'Client certificate', key_pem: 'Client key' }

// withField are the options that have a field of their own.
export const withField: string[] = [
  'bridge_preset',
  'address',
  'remote_username',
  'remote_password',
  'remote_clientid',
  'bridge_store_qos0',
  ...Object.keys({ ...v5, ...pems }),
]

// optionsOf reads lines as unio.conf has them.
export function optionsOf(text: string, given: Options): Options {
  const all = new Map(Object.entries(given))
  for (const line of text
    .split('\n')
    .map((l) => l.trim())
    .filter((l) => l && !l.startsWith('#'))) {
    const [, option = '', value = ''] = /^(\S+)\s*(.*)/.exec(line) ?? []
    if (!value || all.get(option)) {
      throw new Error(`${option}: ${value ? 'it is set twice' : 'expected a value'}`)
    }
    all.set(option, value)
  }
  return Object.fromEntries(all)
}

// topicsOf also reads lines that are pasted from unio.conf.
export const topicsOf = (text: string): string[] =>
  text.split('\n').map((line) => line.replace(/^\s*topic\s+(?!\s|(in|out|both)(\s|$))/, ''))
