/** The lines of `dapr run` and `dapr stop` that scripts and tests wait for. */

export const statusLines = {
  starting: (appId: string): string => `Validating config and starting app "${appId}"`,
  logFolder: (path: string): string => `Writing log files to directory : ${path}`,
  started: (appId: string, httpPort: number, grpcPort: number): string =>
    `Started Dapr with app id "${appId}". HTTP Port: ${httpPort}. gRPC Port: ${grpcPort}`,
  running: (hasCommand: boolean): string =>
    `You're up and running! ${hasCommand ? 'Both Dapr and your app logs' : 'Dapr logs'} will appear here.`,
  stopped: (appId: string): string => `app stopped successfully: ${appId}`,
  runFileStopped: 'Dapr and app processes stopped successfully',
  applicationExited: 'Exited App successfully',
  runtimeExited: 'Exited Dapr successfully',
}
