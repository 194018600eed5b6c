using System.Collections.Concurrent;

namespace Membership.Keeper.Mounts;

/// <summary>
/// Runs system calls that a hung device or file system can block. Each runs on a thread of its own, and calls about the same subject run
/// one at a time, so that a subject that hangs costs one thread and delays nothing else.
/// </summary>
internal sealed class BlockingCalls(TimeProvider time)
{
    private readonly ConcurrentDictionary<string, SemaphoreSlim> _turns = new(StringComparer.Ordinal);

    /// <summary>Runs a call and returns its result. After a timeout or cancellation, the call may still be running.</summary>
    /// <param name="subject">The name of the accessed device or path, for messages.</param>
    /// <exception cref="ResourceException">The call timed out or failed with an I/O error.</exception>
    public async Task<T> RunAsync<T>(string subject, Func<T> call, TimeSpan timeout, CancellationToken cancellationToken)
    {
        var turn = await WaitForTurnAsync(subject, timeout, cancellationToken);
        var running = Task.Factory.StartNew(
            () =>
            {
                using (turn) return call();
            },
            CancellationToken.None, TaskCreationOptions.LongRunning | TaskCreationOptions.RunContinuationsAsynchronously,
            TaskScheduler.Default);
        try
        {
            return await running.WaitAsync(timeout, time, cancellationToken);
        }
        catch (TimeoutException)
        {
            throw NoResponse(subject, timeout);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new ResourceException($"cannot access {subject}: {e.Message}");
        }
    }

    /// <summary>Waits until no call about a subject is running, and keeps further calls waiting until the result is disposed.</summary>
    /// <exception cref="ResourceException">An earlier call is still blocked.</exception>
    public async Task<IDisposable> WaitForTurnAsync(string subject, TimeSpan timeout, CancellationToken cancellationToken)
    {
        var turn = _turns.GetOrAdd(subject, static _ => new SemaphoreSlim(1));
        return await turn.WaitAsync(timeout, time, cancellationToken) ? new Turn(turn) : throw NoResponse(subject, timeout);
    }

    private static ResourceException NoResponse(string subject, TimeSpan timeout) =>
        new($"{subject} did not respond within {timeout.TotalSeconds} s");

    private sealed class Turn(SemaphoreSlim turn) : IDisposable
    {
        public void Dispose() => turn.Release();
    }
}
