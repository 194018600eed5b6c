using System.Net.Sockets;
using Grpc.Core;
using Membership.KeeperContract;
using Microsoft.Extensions.Logging;

namespace Membership.Daemon.Infrastructure;

/// <summary>Logs the failures of background tasks of the daemon or the witness, and stops the process after a fatal one.</summary>
internal static partial class BackgroundTaskSupervisor
{
    /// <summary>Handles all background task failures until the returned object is disposed.</summary>
    /// <param name="logger">Receives one log line for each failure.</param>
    /// <param name="stop">Receives the exception of a fatal failure. The code that awaits it ends the process with exit code 70.</param>
    /// <param name="isShutdown">True for exceptions that only mean that the process is already stopping.</param>
    public static IDisposable SubscribeToFailures(ILogger logger, TaskCompletionSource<string> stop, Func<Exception, bool> isShutdown) =>
        BackgroundTasks.SubscribeToFailures(failure =>
        {
            var exception = failure.Exception;
            if (exception is OperationCanceledException || isShutdown(exception) || (!failure.IsFatal && IsEndOfCall(exception)))
            {
                LogTaskInterrupted(logger, failure.TaskDescription, exception.Message);
                return;
            }

            LogTaskFailed(logger, exception, failure.TaskDescription, failure.IsFatal ? "the process stops" : "the process keeps running");
            if (failure.IsFatal) stop.TrySetException(exception);
        });

    /// <summary>
    /// Awaits a background loop without ever throwing. The first loop that fails stops the process; later failures are only logged.
    /// </summary>
    public static async Task SuperviseAsync(Task loop, TaskCompletionSource<string> stop)
    {
        try
        {
            await loop;
        }
        catch (Exception failure)
        {
            if (!stop.TrySetException(failure)) loop.LogOnFailure("a background loop during shutdown");
        }
    }

    /// <summary>Returns true for the exceptions that an abandoned read or write throws when its call or connection closes.</summary>
    private static bool IsEndOfCall(Exception exception) => exception is RpcException or IOException or SocketException;

    [LoggerMessage(EventId = 6920, Level = LogLevel.Error, Message =
        "{Work} failed with an unexpected exception; {Outcome}. Please report this with the trace below.")]
    private static partial void LogTaskFailed(ILogger logger, Exception exception, string work, string outcome);

    [LoggerMessage(EventId = 6921, Level = LogLevel.Debug, Message = "{Work} was interrupted: {Reason}")]
    private static partial void LogTaskInterrupted(ILogger logger, string work, string reason);
}
