using Membership.Client;
using Membership.V1;

namespace Membership.Cli.Fencing;

/// <summary>Waits until a node is powered off or on, and prints progress on an interactive terminal.</summary>
/// <param name="context">The context of the running command.</param>
/// <param name="daemon">The daemon that accepted the power request.</param>
/// <param name="limit">The maximum time to wait. Zero means do not wait.</param>
internal sealed class MachineWait(CommandContext context, MembershipClient daemon, TimeSpan limit)
{
    private string _told = "";

    /// <summary>Waits for the requested power state and returns the node's final fencing state.</summary>
    /// <param name="changed">The table returned by the power request.</param>
    /// <param name="node">The node ID.</param>
    /// <param name="isOn">True to wait for power-on, false to wait for power-off.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    public async Task<Machine> ForAsync(MachineTable changed, uint node, bool isOn, CancellationToken cancellationToken)
    {
        var machine = Find(changed, node);
        if (limit == TimeSpan.Zero) return machine;
        using var time = new CancellationTokenSource(limit, context.Host.Time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, time.Token);
        try
        {
            await using var tables = new WatchStream<MachineTable>(context, "waiting for the current fencing state", daemon.Fencing.WatchAsync, either.Token);
            while (!(isOn ? HasPower(machine) : IsOff(machine)))
            {
                Tell(machine);
                var next = await tables.NextAsync();
                if (next.Era > changed.Era || (next.Era == changed.Era && next.Place >= changed.Place)) machine = Find(next, node);   // Ignore tables older than the request.
            }
            return machine;
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            throw new CliException(ErrorCatalogue.MachineUnderWay, ("node", machine.Name), ("goal", isOn ? "on" : "off"), ("limit", Durations.Format(limit)), ("detail", Detail(machine)));
        }
    }

    private static Machine Find(MachineTable table, uint node) => table.Machines.First(machine => machine.Node == node);

    private static bool HasPower(Machine machine) => machine.State is not (MachineState.ComingBack or MachineState.GoingOff or MachineState.SwitchingOff or MachineState.Missing);

    private static bool IsOff(Machine machine)
    {
        if (machine.WantedOff) return machine.State == MachineState.Off;
        throw new CliException(ErrorCatalogue.MachineElsewise, ("node", machine.Name), ("goal", "off"), ("detail", Detail(machine)));
    }

    private static string Detail(Machine machine) => MachineText.Sentence(machine) + (machine.Outcome.Length > 0 ? $"; last attempt: {machine.Outcome.TrimEnd('.')}" : "");

    private void Tell(Machine machine)
    {
        var sentence = Detail(machine);
        if (context.Host.Terminal.IsLive && !context.Json && sentence != _told) context.Host.Out.WriteLine(Escape.ForTerminal(sentence));
        _told = sentence;
    }
}
