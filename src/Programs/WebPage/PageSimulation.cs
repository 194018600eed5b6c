using Membership.V1;

namespace Membership.Web;

/// <summary>The result of a what-if simulation.</summary>
/// <param name="Era">With <paramref name="Place"/>, the log position. Both are strings, because JavaScript would round them.</param>
/// <param name="Place">For an action, it is followed by <paramref name="Effect"/>.</param>
/// <param name="Effect">The digest of <see cref="ActionEffect"/>. Empty if the scenario cannot be carried out.</param>
internal sealed record PageSimulation(
    string Command, string Era, string Place, string Effect, bool Quorate, string Quorum, string Next, IEnumerable<string> Notes,
    IEnumerable<uint> Members, IEnumerable<PageSimulatedChange> Changes)
{
    public static PageSimulation From(SimulateResponse simulation, string command, string effect, bool showsReasons) => new(
        command, $"{simulation.Era}", ActionEffect.FormatPlace(simulation.Place, effect), effect, simulation.Quorate,
        simulation.QuorumReason, simulation.NextFailure, showsReasons ? simulation.Notes : [], simulation.Members,
        simulation.Changes.Select(change => new PageSimulatedChange(
            change.Name, change.From, change.To, showsReasons ? change.Reason : "", change.SilentMs, change.SilentMaxMs,
            change.NeedsOperator)));
}

internal sealed record PageSimulatedChange(
    string Name, uint From, uint To, string Reason, long SilentMs, long SilentMaxMs, bool NeedsOperator);
