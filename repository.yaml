# Makes this repository a source of apps for Home Assistant: see deploy/home-assistant.
name: Unio
url: https://github.com/uniomq/unio
