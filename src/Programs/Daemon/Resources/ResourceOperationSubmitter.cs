using Grpc.Core;
using Membership.Daemon.Ring;
using Membership.Daemon.Streams;
using Membership.Failover;
using Membership.Grpc.Errors;

namespace Membership.Daemon.Resources;

/// <summary>Submits operator commands through the ring and waits until they have been applied in the total order.</summary>
/// <param name="host">Runs work on the ring thread.</param>
/// <param name="resourceStates">Provides the resource state from the ring thread.</param>
/// <param name="time">The clock for the timeout.</param>
internal sealed class ResourceOperationSubmitter(RingHost host, ResourceHistory resourceStates, PendingChanges pending, TimeProvider time)
{
    /// <summary>The time after which an operation's outcome is reported as unknown. The call's own deadline may be shorter.</summary>
    private static readonly TimeSpan OperationTimeout = TimeSpan.FromSeconds(30);

    private static readonly ResourceSnapshot Unknown = new(FailoverState.Unknown, 0, 0);

    /// <summary>The current resource state.</summary>
    public ResourceSnapshot Current => resourceStates.Current ?? Unknown;

    /// <summary>Submits an operation and returns the resource state right after it was applied.</summary>
    /// <param name="operation">The operation to submit.</param>
    /// <param name="withdrawReason">
    /// The reason to withdraw the operation once the caller stops waiting. If null, the operation stays queued and may be applied when
    /// quorum returns.
    /// </param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <exception cref="RpcException">The operation was not applied, or its outcome is unknown.</exception>
    public async Task<ResourceSnapshot> SubmitAsync(Operation operation, string? withdrawReason, CancellationToken cancellationToken)
    {
        await RequirePrimaryAsync(cancellationToken);
        var (number, done) = await host.InvokeAsync(loop => Submit(loop, operation), cancellationToken).WithStoppedAsRpcError();
        try
        {
            await done.WaitAsync(OperationTimeout, time, cancellationToken);
        }
        catch (Exception exception) when (withdrawReason is not null && exception is TimeoutException or OperationCanceledException)
        {
            // The operation was valid when it was submitted, but may no longer be valid whenever quorum returns.
            await host.InvokeAsync(loop => loop.Node.CancelOperation(number), CancellationToken.None).WithStoppedAsRpcError();
            throw RichError
                .Of(
                    StatusCode.DeadlineExceeded, "OPERATION_UNKNOWN",
                    $"the operation timed out after {OperationTimeout.TotalSeconds} s and was withdrawn, because {withdrawReason}. "
                    + $"Retry when the cluster has quorum.")
                .ToException();
        }
        catch (TimeoutException)
        {
            throw RichError.Of(
                StatusCode.DeadlineExceeded, "OPERATION_UNKNOWN",
                $"the operation timed out after {OperationTimeout.TotalSeconds} s, but stays queued and may take effect when the cluster "
                + $"regains quorum. Check the result with `mbr resource list`.").ToException();
        }
        finally
        {
            pending.Unregister(number);
        }

        return Current;
    }

    /// <summary>Throws unless this node's view makes decisions. Without resources, the first command has to start that.</summary>
    public async Task RequirePrimaryAsync(CancellationToken cancellationToken)
    {
        if (Current.State is { IsPrimary: false, Resources.Count: 0 }
            && await host.InvokeAsync(BeginUse, cancellationToken).WithStoppedAsRpcError())
        {
            using var limit = new CancellationTokenSource(OperationTimeout, time);
            using var linked = CancellationTokenSource.CreateLinkedTokenSource(limit.Token, cancellationToken);
            try
            {
                for (var known = Current; !known.State.IsPrimary; known = Current)
                    await resourceStates.WaitForNewerRevisionAsync(known.Revision, linked.Token);
            }
            catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
            {
                throw CreateNotQuorateError();
            }
        }

        if (!Current.State.IsPrimary) throw CreateNotQuorateError();
    }

    /// <summary>Creates the error for an operation that is refused because this node's view makes no decisions.</summary>
    public static RpcException CreateNotQuorateError() => RichError.Of(
        StatusCode.FailedPrecondition, "NOT_QUORATE",
        "this node cannot change resources now: it has no quorum, or the members are still synchronizing their state. "
        + "Run `mbr status` to see which.").ToException();

    /// <summary>Returns false without quorum.</summary>
    private static bool BeginUse(RingLoop loop)
    {
        if (!loop.Node.Quorum.IsQuorate) return false;
        loop.Node.BeginUsingResources(loop.Now, loop);
        return true;
    }

    private (ulong Number, Task Done) Submit(RingLoop loop, Operation operation)
    {
        var next = loop.Node.Replication.NextOperationNumber;
        // Register first: a single node applies the operation synchronously in the next line.
        var done = pending.Register(next);
        if (loop.Node.Operate(loop.Now, operation, loop) == next) return (next, done);
        pending.Unregister(next);
        throw RichError
            .Of(
                StatusCode.ResourceExhausted, "TOO_MANY_OPERATIONS",
                "too many operations from this node are in progress; retry when they have finished")
            .ToException();
    }
}
