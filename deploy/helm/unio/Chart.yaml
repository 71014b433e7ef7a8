apiVersion: v2
# A registry keeps the chart under this name, beside the image unio.
name: unio-chart
description: An MQTT broker, as a cluster of one, three or five nodes
version: 0.6.0
appVersion: latest
kubeVersion: ">=1.30.0-0" # for the sleep action of preStop
home: https://github.com/uniomq/unio
