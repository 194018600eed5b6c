using Grpc.Core;
using Membership.Daemon.Ring;
using Membership.Daemon.Streams;
using Membership.Failover;
using Membership.Grpc.Errors;

namespace Membership.Daemon.Resources;

/// <summary>Submits operator commands through the ring and waits until they have been applied in the total order.</summary>
/// <param name="host">Runs work on the ring thread.</param>
/// <param name="feed">Provides the resource state from the ring thread.</param>
/// <param name="time">The clock for the timeout.</param>
internal sealed class ResourceOperations(RingHost host, ResourceFeed feed, TimeProvider time)
{
    /// <summary>The time after which an operation's outcome is reported as unknown. The call's own deadline may be shorter.</summary>
    private static readonly TimeSpan OperationMax = TimeSpan.FromSeconds(30);

    private static readonly KnownResources Unknown = new(FailoverState.Unknown, 0, 0);

    /// <summary>The current resource state.</summary>
    public KnownResources Current => feed.States.Current ?? Unknown;

    /// <summary>Submits an operation and returns the resource state right after it was applied.</summary>
    /// <param name="operation">The operation to submit.</param>
    /// <param name="staleBecause">The reason to withdraw the operation once the caller stops waiting. If null, the operation stays queued and may be applied when quorum returns.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <exception cref="RpcException">The operation was not applied, or its outcome is unknown.</exception>
    public async Task<KnownResources> SayAsync(Operation operation, string? staleBecause, CancellationToken cancellationToken)
    {
        if (!Current.State.IsPrimary)
        {
            throw RichError.Of(
                StatusCode.FailedPrecondition, "NOT_QUORATE",
                "this node cannot change resources now: it has no quorum, or the members are still synchronizing their state. Run `mbr status` to see which.").ToException();
        }

        var (number, done) = await host.ActAsync(loop => Begin(loop, operation), cancellationToken).OrStopped();
        try
        {
            await done.WaitAsync(OperationMax, time, cancellationToken);
        }
        catch (Exception givenUp) when (staleBecause is not null && givenUp is TimeoutException or OperationCanceledException)
        {
            // The operation was valid when it was submitted, but may no longer be valid whenever quorum returns.
            await host.ActAsync(loop => loop.Node.Withdraw(number), CancellationToken.None).OrStopped();
            throw RichError.Of(StatusCode.DeadlineExceeded, "OPERATION_UNKNOWN", $"the operation timed out after {OperationMax.TotalSeconds} s and was withdrawn, because {staleBecause}. Retry when the cluster has quorum.").ToException();
        }
        catch (TimeoutException)
        {
            throw RichError.Of(
                StatusCode.DeadlineExceeded, "OPERATION_UNKNOWN",
                $"the operation timed out after {OperationMax.TotalSeconds} s, but stays queued and may take effect when the cluster regains quorum. Check the result with `mbr resource list`.").ToException();
        }
        finally
        {
            feed.Operations.Forget(number);
        }

        return Current;
    }

    private (ulong Number, Task Done) Begin(RingLoop loop, Operation operation)
    {
        var next = loop.Node.Replication.NextNumber;
        var done = feed.Operations.Expect(next);   // register first: a single node applies the operation synchronously in the next line
        if (loop.Node.Operate(loop.Now, operation, loop) == next) return (next, done);
        feed.Operations.Forget(next);
        throw RichError.Of(StatusCode.ResourceExhausted, "TOO_MANY_OPERATIONS", "too many operations from this node are in progress; retry when they have finished").ToException();
    }
}
