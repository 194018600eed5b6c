using Membership.Keeper.Processes;
using Membership.Keeper.Scans;
using Membership.KeeperContract;

namespace Membership.Keeper.Runs;

/// <summary>The result of probing a resource whose hold has just ended.</summary>
internal enum WaiverVerdict
{
    MustStop,

    /// <summary>Nothing is running, under the recorded settings or under the active ones.</summary>
    AlreadyStopped,

    /// <summary>The service runs only under the active settings, where the next grant adopts it.</summary>
    Replaced,
}

/// <summary>Decides whether a run needs its stop program after a hold, during which an operator may have removed that.</summary>
/// <param name="probe">Probes a resource, whether or not the keeper holds it.</param>
/// <param name="family">The processes of the run.</param>
internal sealed class StopWaiver(Func<KeeperCommand.AddScanTarget, Task<ScannedState>> probe, ProcessFamily family, TimeProvider time)
{
    /// <summary>Runs the probes. If the service has stopped, ends the processes that it has left.</summary>
    /// <param name="active">The resource as it is configured now, or null if it no longer is.</param>
    public async Task<WaiverVerdict> DecideAsync(
        StoredRun record, KeeperCommand.AddScanTarget? active, TimeSpan timeout, CancellationToken leaseEnded)
    {
        try
        {
            var recorded = new KeeperCommand.AddScanTarget(record.AsStarted().Name, record.Type, record.Settings);
            var before = await probe(recorded).WaitAsync(leaseEnded);
            if (before == ScannedState.Active) return WaiverVerdict.MustStop;
            var now = active is not null && active != recorded && ResourceDescriptor.Named(active.Type).StopsByProgram
                ? await probe(active).WaitAsync(leaseEnded)
                : before;
            if (now == ScannedState.Active && before == ScannedState.Inactive) return WaiverVerdict.Replaced;
            if (now != ScannedState.Inactive) return WaiverVerdict.MustStop;
        }
        catch (OperationCanceledException)
        {
            return WaiverVerdict.MustStop;
        }

        var since = time.GetTimestamp();
        await family.TerminateAsync(
            sendSigterm: true, () => leaseEnded.IsCancellationRequested || time.GetElapsedTime(since) >= timeout, static () => { });
        return WaiverVerdict.AlreadyStopped;
    }
}
