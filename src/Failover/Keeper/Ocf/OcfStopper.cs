using Membership.Keeper.Processes;
using Membership.Linux;

namespace Membership.Keeper.Ocf;

/// <summary>
/// Stops an OCF resource: the stop action succeeds, then no process of the run is left, and then a probe does not report "running". The
/// probe comes last, because a hung child of the start action could otherwise complete its work after it.
/// </summary>
/// <param name="trustsStop">Omits the probe.</param>
/// <param name="killRequested">Cancelled when the resource's processes must be killed without waiting for the timeout.</param>
internal sealed class OcfStopper(
    OcfActionRunner actions, ProcessFamily family, bool trustsStop, TimeProvider time, CancellationToken killRequested)
{
    private static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(1);

    private long? _beganAt;
    private volatile bool _hasTimedOut;

    /// <summary>Whether the stop timeout has expired.</summary>
    public bool HasTimedOut => _hasTimedOut;

    /// <summary>Whether the last attempt failed only because the probe reported "running" after a successful stop action.</summary>
    public bool WasContradicted { get; private set; }

    /// <summary>
    /// Repeats the stop until the timeout, because a resource that uses this one may still be stopping. Then kills the processes and makes
    /// one more attempt. A later call makes only that last attempt.
    /// </summary>
    /// <returns>Null if the resource has stopped, and otherwise the reason why that is not certain.</returns>
    public async Task<string?> StopAsync(TimeSpan timeout, TimeSpan probeTimeout)
    {
        var remaining = _beganAt is null ? timeout : TimeSpan.Zero;
        var beganAt = _beganAt ??= time.GetTimestamp();
        TimeSpan GetRemaining() => timeout - time.GetElapsedTime(beganAt);
        bool MustKill()
        {
            _hasTimedOut = GetRemaining() <= TimeSpan.Zero;
            return _hasTimedOut || killRequested.IsCancellationRequested;
        }

        for (; remaining > TimeSpan.Zero; remaining = GetRemaining())
        {
            if (await TryStopAsync(remaining, probeTimeout, MustKill) is null) return null;
            if (GetRemaining() > TimeSpan.Zero) await Task.Delay(RetryInterval, time);
        }

        _hasTimedOut = true;
        return await TryStopAsync(timeout, probeTimeout, static () => true);
    }

    /// <summary>Kills the run's processes and waits until they have exited.</summary>
    public Task KillAsync() => family.TerminateAsync(sendSigterm: false, static () => true, static () => { });

    private async Task<string?> TryStopAsync(TimeSpan timeout, TimeSpan probeTimeout, Func<bool> mustKill)
    {
        WasContradicted = false;

        // The stop action runs even if a process survives the kill, because it may release what that process is blocked on.
        if (mustKill()) ProcessFamily.Signal(family.ListRunning(), ProcessCalls.SignalKill);
        try
        {
            var stop = await actions.RunAsync(new OcfAction("stop", timeout), CancellationToken.None);
            if (stop.Code != OcfExitCode.Success) return stop.ToString();
            await family.TerminateAsync(sendSigterm: !mustKill(), mustKill, static () => { });
            if (trustsStop) return null;
            var probe = await actions.RunAsync(OcfAction.Probe(probeTimeout), CancellationToken.None);
            WasContradicted = probe.IsRunning;
            if (WasContradicted) return $"stop reported success, but then {probe}";

            // The probe may have left a child. If that is blocked in the kernel, the stop must still be seen to time out.
            await family.TerminateAsync(sendSigterm: false, static () => true, () => mustKill());
            return null;
        }
        catch (ResourceException e)
        {
            return e.Message;
        }
    }
}
