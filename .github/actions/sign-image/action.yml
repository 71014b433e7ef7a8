name: Sign an image
description: >
  Signs an image or a chart in the registry with the identity of the workflow, and attests its provenance. The job
  must have logged in with Docker, and needs the permissions id-token and attestations.
inputs:
  name:
    description: HOST/NAMESPACE/NAME, without a tag
    required: true
  digest:
    description: The digest that the push has reported. A tag could point to something else by now.
    required: true
runs:
  using: composite
  steps:
    - uses: sigstore/cosign-installer@v4.1.2
    - run: cosign sign --yes "$NAME@$DIGEST"
      shell: bash
      env:
        NAME: ${{ inputs.name }}
        DIGEST: ${{ inputs.digest }}
    - uses: actions/attest@v4
      with:
        subject-name: ${{ inputs.name }}
        subject-digest: ${{ inputs.digest }}
        push-to-registry: true
        create-storage-record: false
