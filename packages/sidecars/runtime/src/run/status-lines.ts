/** The lines of `dapr run` that scripts and tests wait for. */

export const statusLines = {
  starting: (appId: string): string => `Validating config and starting app "${appId}"`,
  logFolder: (path: string): string => `Writing log files to directory : ${path}`,
  started: (appId: string, httpPort: number, grpcPort: number): string =>
    `Started Dapr with app id "${appId}". HTTP Port: ${httpPort}. gRPC Port: ${grpcPort}`,
  running: (hasCommand: boolean): string =>
    `You're up and running! ${hasCommand ? 'Both Dapr and your app logs' : 'Dapr logs'} will appear here.`,
  applicationExited: 'Exited App successfully',
  runtimeExited: 'Exited Dapr successfully',
}
