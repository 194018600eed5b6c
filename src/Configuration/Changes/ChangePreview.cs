using Membership.V1;

namespace Membership.Changes;

/// <summary>The consequences of a configuration change, as the operator sees them before confirming.</summary>
/// <param name="DryRun">The result of the members' checks.</param>
/// <param name="Simulation">The predicted state of the cluster. Empty if there is no prediction.</param>
/// <param name="Before">The resources before the change.</param>
public sealed record ChangePreview(
    ApplyConfigurationResponse DryRun, IReadOnlyList<LineChange> Lines, SimulateResponse Simulation, ResourceTable Before)
{
    /// <summary>One clause for each way in which the cluster would survive fewer failures.</summary>
    public IReadOnlyList<string> Weakenings { get; init; } = [];

    /// <summary>The predicted moves. The simulation does not know what the hosts lack, so the members' findings correct it.</summary>
    public IEnumerable<SupposedChange> Moves => Simulation.Changes.Select(move =>
        DryRun.Unstartable.TryGetValue(move.Name.Split('@')[0], out var reason)
            ? new SupposedChange { Name = move.Name, From = move.From, Reason = reason, NeedsOperator = true }
            : move);

    /// <summary>Returns null for 0, and the id of a node without a name.</summary>
    public string? GetNodeName(uint id) => id == 0 ? null : Before.Nodes.FirstOrDefault(node => node.Node == id)?.Name ?? $"{id}";

    /// <summary>Returns the preview as lines of text.</summary>
    public IEnumerable<string> Describe() =>
    [
        .. Lines.Select(static line => line.ToString()).DefaultIfEmpty("no line of the file changes"),
        .. DescribeConsequences(),
        .. DryRun.Warnings.Select(static warning => $"warning: {warning}"),
    ];

    /// <summary>Returns the lines that follow the changed lines of the file, except the warnings.</summary>
    public IEnumerable<string> DescribeConsequences() =>
    [
        .. DryRun.ChangedSecrets.Select(static name => $"secret changed: {name}"),
        .. DescribeMoves(),
        .. Simulation.ResourceNotes.Select(static note => $"predicted: {note}"),
        .. DryRun.QuorumAfter is "" ? [] : (string[])[$"quorum now: {DryRun.QuorumBefore}", $"quorum afterwards: {DryRun.QuorumAfter}"],
        .. Weakenings.Select(static weakening => $"weaker: {weakening}"),
        .. DryRun.AbsentNodes.Select(static name => $"absent: {name} cannot check this change now"),
        .. DryRun.RestartSettings.Select(static setting => $"restart needed: {setting} takes effect when the daemon restarts"),
    ];

    /// <summary>Returns those of the consequences that describe <see cref="Moves"/>.</summary>
    public IEnumerable<string> DescribeMoves() => Moves.Select(move => $"predicted: {Describe(move)}");

    private string Describe(SupposedChange move) => (GetNodeName(move.From), GetNodeName(move.To)) switch
    {
        (null, null) => $"{move.Name} does not start: {move.Reason}",
        (null, var to) => $"{move.Name} starts on {to}",
        (var from, null) => $"{move.Name} stops on {from}: {move.Reason}",
        (var from, var to) when from == to => $"{move.Name} restarts on {to}",
        (var from, var to) => $"{move.Name} moves from {from} to {to}: {move.Reason}",
    };
}
