using Membership.Totem;
using Membership.Virtual;
using Membership.Virtual.Witness;

namespace Membership.Simulation.Workloads;

/// <summary>
/// Checks I78: the nodes of a healthy quorum keep their leases. The check knows which nodes were disturbed and looks at the keepers, so it
/// does not depend on what the daemons report. It ends once a ring or the witness has preferred a disturbed node to a healthy one.
/// </summary>
internal sealed class LeaseContinuityCheck : IDisposable
{
    private readonly SimulatedCluster _world;
    private readonly IReadOnlyList<SimulatedHost> _healthy;
    private readonly VirtualWitness? _witness;
    private bool _isHealthyNodeExcluded;

    public LeaseContinuityCheck(SimulatedCluster world, IReadOnlyList<SimulatedHost> healthy, VirtualWitness? witness)
    {
        (_world, _healthy, _witness) = (world, healthy, witness);
        world.ViewInstalled += OnViewInstalled;
    }

    public void Dispose() => _world.ViewInstalled -= OnViewInstalled;

    /// <summary>Returns false, so that it can be the condition of a wait.</summary>
    /// <exception cref="InvariantViolationException">A healthy node has no lease.</exception>
    public bool Verify()
    {
        _isHealthyNodeExcluded |= _witness is not null && LacksHealthyNode(_witness.GrantMembers);
        if (_isHealthyNodeExcluded || _healthy.FirstOrDefault(static host => !host.Keeper.HasLease) is not { } interrupted) return false;
        throw new InvariantViolationException(
            "I78", $"node {interrupted.Id} lost its lease, although it reached a quorum and no ring had excluded it");
    }

    private void OnViewInstalled(SimulatedHost host, View view) =>
        _isHealthyNodeExcluded |= !view.IsTransitional && _healthy.Contains(host) && LacksHealthyNode(view.Members);

    private bool LacksHealthyNode(IReadOnlyList<ViewMember> members) =>
        _healthy.Any(host => members.All(member => member.Node != host.Id));
}
