using Membership.Client;
using Membership.Text;
using Membership.V1;

namespace Membership.Cli.Fencing;

/// <summary>Waits until a node is powered off or on, and prints progress on an interactive terminal.</summary>
/// <param name="context">The context of the running command.</param>
/// <param name="daemon">The daemon that accepted the power request.</param>
/// <param name="timeout">The maximum time to wait. Zero means do not wait.</param>
internal sealed class PowerStateWaiter(CommandContext context, MembershipClient daemon, TimeSpan timeout)
{
    private string _lastProgress = "";

    /// <summary>Waits for the requested power state and returns the node's final fencing state.</summary>
    /// <param name="changed">The table returned by the power request.</param>
    /// <param name="node">The node ID.</param>
    /// <param name="powerOn">True to wait for power-on, false to wait for power-off.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    public async Task<Machine> WaitAsync(MachineTable changed, uint node, bool powerOn, CancellationToken cancellationToken)
    {
        var machine = Find(changed, node);
        if (timeout == TimeSpan.Zero) return machine;
        using var timeoutSource = new CancellationTokenSource(timeout, context.Host.Time);
        using var linkedSource = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, timeoutSource.Token);
        try
        {
            await using var tables = new WatchStream<MachineTable>(
                context, "waiting for the current fencing state", daemon.Fencing.WatchAsync, linkedSource.Token);
            while (!(powerOn ? HasPower(machine) : IsOff(machine)))
            {
                PrintProgress(machine);
                var next = await tables.NextAsync();
                // Ignore tables older than the request.
                if (next.Era > changed.Era || (next.Era == changed.Era && next.Place >= changed.Place)) machine = Find(next, node);
            }
            return machine;
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            throw new CliException(
                ErrorCatalogue.PowerWaitTimedOut, ("node", machine.Name), ("goal", powerOn ? "on" : "off"),
                ("limit", DurationAndSizeText.FormatDuration(timeout)), ("detail", DescribeState(machine)));
        }
    }

    private static Machine Find(MachineTable table, uint node) => table.Machines.First(machine => machine.Node == node);

    private static bool HasPower(Machine machine) => machine is { State: MachineState.Off, WantedOff: true }
        ? throw new CliException(
            ErrorCatalogue.PowerStateNotReached, ("node", machine.Name), ("goal", "on"), ("detail", DescribeState(machine)))
        : machine.State is not (MachineState.ComingBack or MachineState.GoingOff or MachineState.SwitchingOff or MachineState.Missing);

    private static bool IsOff(Machine machine)
    {
        if (machine.WantedOff) return machine.State == MachineState.Off;
        throw new CliException(
            ErrorCatalogue.PowerStateNotReached, ("node", machine.Name), ("goal", "off"), ("detail", DescribeState(machine)));
    }

    private static string DescribeState(Machine machine) =>
        FencingFormatter.DescribePowerState(machine)
        + (machine.Outcome.Length > 0 ? $"; last attempt: {machine.Outcome.TrimEnd('.')}" : "");

    private void PrintProgress(Machine machine)
    {
        var progress = DescribeState(machine);
        if (context.Host.Terminal.SupportsRedraw && !context.Json && progress != _lastProgress)
            context.Host.Out.WriteLine(Escape.ForTerminal(progress));
        _lastProgress = progress;
    }
}
