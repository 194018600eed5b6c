using Grpc.Core;
using Membership.V1;

namespace Membership.Client.Replicas;

/// <summary>Makes a replica's calls to the parking service, which keeps the last copy of a state on the daemons' disks.</summary>
/// <param name="name">The name of the state's checkpoint.</param>
internal sealed class ReplicaParking(ReplicaDriver driver, MembershipClient client, string name)
{
    /// <summary>Includes the wait for a daemon that is restarting.</summary>
    private static readonly TimeSpan ParkLimit = TimeSpan.FromSeconds(20);
    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(100);

    private readonly ParkingService.ParkingServiceClient _service = client.RawParkingService;

    private TimeProvider Time => client.Options.TimeProvider;

    /// <summary>Suspends the replica when its daemon announces its stop, and reconnects it when a daemon runs again (P5).</summary>
    public async Task FollowDaemonAsync(CancellationToken cancellationToken)
    {
        for (int failures = 0; ; failures++)
        {
            try
            {
                using var call = _service.WatchDaemonStop(new WatchDaemonStopRequest(), cancellationToken: cancellationToken);
                while (await call.ResponseStream.MoveNext(cancellationToken).ConfigureAwait(false))
                {
                    if (call.ResponseStream.Current.Stopping)
                    {
                        await driver.SuspendAsync().ConfigureAwait(false);
                        break;
                    }
                    failures = 0;
                    driver.Reconnect();
                }
            }
            catch (RpcException failure)
            {
                // The replica's group session reports a lost daemon, and a refusal by one that is too old or denies the role.
                if (MembershipException.From(failure, "Parking").Reason != MembershipReason.Unavailable) driver.Reconnect();
            }
            var delay = Delays.ComputeBackoff(client.Options.ReconnectDelayMin, client.Options.ReconnectDelayMax, failures);
            await Task.Delay(delay, Time, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>Returns true once the copy is durable. Otherwise reports the cause.</summary>
    public async Task<bool> TryParkAsync(ReplicaId replica, ReplicaMessage.Offer offer)
    {
        using var limit = new CancellationTokenSource(ParkLimit, Time);
        var failure = await ParkOnceAsync(replica, offer, limit.Token).ConfigureAwait(false);
        while (failure is MembershipException { Reason: MembershipReason.Unavailable } && client.Options.AwaitsDaemonToPark)
        {
            await Task.Delay(RetryInterval, Time, limit.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (limit.IsCancellationRequested) break;
            failure = await ParkOnceAsync(replica, offer, limit.Token).ConfigureAwait(false);
        }
        if (failure is null) return true;
        driver.Reporter.OnNotParked(
            limit.IsCancellationRequested ? $"No daemon has stored it within {ParkLimit.TotalSeconds} s." : failure.Message, failure);
        return false;
    }

    public async Task<ParkedSearch> SearchAsync(ReplicaRecord record, CancellationToken cancellationToken)
    {
        try
        {
            var request = new ListParkedCopiesRequest { State = name };
            var found = await client.CallAsync(
                "Listing parked copies", call => _service.ListParkedCopiesAsync(request, call), cancellationToken).ConfigureAwait(false);
            List<ParkedCopy> valid = [.. found.Copies.Where(copy => record.Lists(new ReplicaId(copy.Replica)))];
            return valid.Find(static copy => copy.Nodes.Count > 0) is { } ready
                ? new ParkedSearch(new ReplicaId(ready.Replica), IsExpected: false, found.Complete)
                : new ParkedSearch(null, IsExpected: valid.Count > 0 || found.AwaitsNodes, found.Complete);
        }
        catch (MembershipException failure) when (failure.Reason == MembershipReason.Unsupported)
        {
            return ParkedSearch.None;   // No daemon parks while one is too old for it.
        }
    }

    public AsyncServerStreamingCall<LoadParkedCopyResponse> Load(ReplicaId replica, CancellationToken cancellationToken) =>
        _service.LoadParkedCopy(new LoadParkedCopyRequest { State = name, Replica = replica.Value }, cancellationToken: cancellationToken);

    /// <summary>Returns null if the copy is durable, and otherwise the failure.</summary>
    private async Task<Exception?> ParkOnceAsync(ReplicaId replica, ReplicaMessage.Offer offer, CancellationToken limit)
    {
        using var call = _service.ParkCopy(cancellationToken: limit);
        using var target = new ParkingWriteStream(call.RequestStream);
        try
        {
            await call.RequestStream.WriteAsync(new ParkCopyRequest { State = name, Replica = replica.Value }, CancellationToken.None)
                .ConfigureAwait(false);
            await ReplicaDriver.StartOnOwnThread(SaveAsync).IgnoreFailureIfAbandoned().WaitAsync(limit).ConfigureAwait(false);
            if (!await call.ResponseStream.MoveNext(limit).ConfigureAwait(false)) throw new IOException("The daemon has ended the call.");
        }
        catch (Exception failure)
        {
            return (target.Failure ?? failure) is RpcException refusal ? MembershipException.From(refusal, "Parking") : failure;
        }

        // The call ends once a second node has the copy. After a failure, the daemon keeps trying that.
        await ((Task)call.ResponseStream.MoveNext(limit)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return null;

        async Task SaveAsync()
        {
            var save = driver.CaptureState(offer.Tail.Record.Format);
            target.WriteOffer(replica, offer);
            await save(target).ConfigureAwait(false);
            await target.CompleteAsync().ConfigureAwait(false);
        }
    }
}
