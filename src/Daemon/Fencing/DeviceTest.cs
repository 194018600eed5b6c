using Membership.Daemon.Configuration;
using Membership.Daemon.Resources;
using Membership.Daemon.Ring;
using Membership.Daemon.Streams;
using Membership.KeeperContract;

namespace Membership.Daemon.Fencing;

/// <summary>Queries a node's fence devices at an operator's request and shares the result with all members. A successful test therefore clears an earlier device problem.</summary>
/// <param name="host">Runs work on the ring thread.</param>
/// <param name="devices">Queries fence devices through the local keeper.</param>
internal sealed class DeviceTest(RingHost host, KeeperPower devices)
{
    /// <summary>Queries the power state of a node. Can take as long as the devices' timeout.</summary>
    public async Task<PowerReport> RunAsync(NodeConfiguration machine, CancellationToken cancellationToken)
    {
        var report = await devices.AskAsync(machine, PowerAction.Status, cancellationToken);
        await host.ActAsync(loop => loop.Node.OnPowerSaid(loop.Now, machine.Id, report.Answer, report.Reason, loop), cancellationToken).OrStopped();
        return report;
    }
}
