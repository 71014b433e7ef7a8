// The broker lists the stage of a flow with a mode as an action with this name.
export const stageName = '$state'

// actionLabel returns the name of an action as people should read it.
export const actionLabel = (name = ''): string => (name === stageName ? 'Mode of the flow' : name)
