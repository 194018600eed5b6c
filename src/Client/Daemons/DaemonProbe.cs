using System.Diagnostics;
using Grpc.Core;
using Membership.V1;

namespace Membership.Client;

/// <summary>The state of a daemon as a client sees it, from worst to best.</summary>
internal enum DaemonHealth
{
    /// <summary>The daemon is unreachable, is stopping, or does not respond.</summary>
    Silent,

    /// <summary>The daemon responds, but is not known to have quorum.</summary>
    Responsive,

    Quorate,
}

/// <summary>Asks a daemon for its quorum state. Unlike an HTTP/2 ping, that also finds an isolated daemon or a hung ring thread.</summary>
internal static class DaemonProbe
{
    private static readonly TimeSpan ResponseTimeout = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan LeasePollInterval = TimeSpan.FromMilliseconds(250);

    /// <param name="daemon">The channel to the daemon.</param>
    /// <param name="awaitsLease">Whether a daemon that keeps reporting quorum with an expired lease counts as silent.</param>
    public static async Task<DaemonHealth> ProbeAsync(CallInvoker daemon, bool awaitsLease)
    {
        // An unsampled parent keeps probes out of the traces of the application and of the daemon.
        Activity.Current = null;
        using var unsampled = new Activity("membership probe");
        unsampled.Start();
        try
        {
            var deadline = DateTime.UtcNow + ResponseTimeout;
            while (true)
            {
                using var call = new QuorumService.QuorumServiceClient(daemon).GetQuorumAsync(new GetQuorumRequest(), deadline: deadline);
                if ((await call.ConfigureAwait(false)).Quorum is not { Quorate: true } quorum) return DaemonHealth.Responsive;
                if (quorum is { QuorateUntilNs: 0 } or { QuorateForMs: > 0 }) return DaemonHealth.Quorate;
                if (!awaitsLease) return DaemonHealth.Responsive;
                await Task.Delay(LeasePollInterval, TimeProvider.System).ConfigureAwait(false);
            }
        }
        catch (RpcException refused) when (refused.StatusCode is StatusCode.PermissionDenied or StatusCode.Unimplemented)
        {
            return DaemonHealth.Responsive;
        }
        catch (Exception unreachable) when (CallTermination.IsIndicatedBy(unreachable))
        {
            return DaemonHealth.Silent;
        }
    }
}
