using Membership.Configuration;
using Membership.Daemon.Keeper;
using Membership.Daemon.Ring;
using Membership.Daemon.Streams;
using Membership.KeeperContract;

namespace Membership.Daemon.Fencing;

/// <summary>
/// Queries a node's fence devices at an operator's request and shares the result with all members. A successful test therefore clears an
/// earlier device problem.
/// </summary>
/// <param name="host">Runs work on the ring thread.</param>
/// <param name="devices">Queries fence devices through the local keeper.</param>
internal sealed class FenceDeviceTester(RingHost host, KeeperFencingClient devices)
{
    /// <summary>Queries the power state of a node. Can take as long as the devices' timeout.</summary>
    public async Task<FenceDeviceResult> RunAsync(NodeConfiguration target, CancellationToken cancellationToken)
    {
        var report = await devices.ExecuteAsync(target, FenceAction.QueryStatus, cancellationToken);
        await host.InvokeAsync(loop => loop.Node.OnPowerSaid(loop.Now, target.Id, report.State, report.Reason, loop), cancellationToken)
            .WithStoppedAsRpcError();
        return report;
    }
}
