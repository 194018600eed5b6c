using Membership.Links;

namespace Membership.Failover.Local;

/// <summary>Carries the confirmations and departures of absent nodes, which no disk stores, from one daemon to the next.</summary>
/// <remarks>
/// An absence keeps its id if its node has had the witness's votes without this one. So the previous daemon's evidence is dropped once a
/// view finds that its node may have acted, even if it has been submitted already.
/// </remarks>
internal sealed class ConfirmationMemory(LocalContext context)
{
    private readonly List<Absence> _inherited = [];   // not applied yet
    private readonly HashSet<Operation> _submitted = [];
    private List<Absence> _current = [];

    /// <summary>If both nodes of a pair stop together, their next daemons must not each recall the other's departure.</summary>
    public IReadOnlyList<Absence> Remember() =>
        [.. _current.Union(_inherited).Where(absence => !(absence.IsDeparture && context.IsDeparting))];

    public void Inherit(IReadOnlyList<Absence> confirmed) => _inherited.AddRange(confirmed);

    /// <summary>Forgets the members of a regular view, quorate or not, before they can start anything.</summary>
    public void OnRingView(IEnumerable<NodeId> members)
    {
        foreach (var node in members)
        {
            var count = _current.RemoveAll(absence => absence.Node == node) + _inherited.RemoveAll(absence => absence.Node == node);
            context.HasChanged |= count > 0;
        }
    }

    public void OnView() =>
        _inherited.RemoveAll(absence => context.Table.Quorum?.PossiblyActiveAbsentNodes.Contains(absence.Node) == true);

    /// <summary>Submits the inherited evidence. The table must know what the local keeper holds.</summary>
    public void Recall(IFailoverEffects effects)
    {
        foreach (var operation in _inherited.Select(ToOperation).Where(_submitted.Add)) effects.Submit(operation);
    }

    /// <summary>Returns true if an operation was submitted for evidence that has been dropped since. It must not be sent again.</summary>
    public bool Withdraw(Operation operation) => !_inherited.Select(ToOperation).Contains(operation) && _submitted.Remove(operation);

    public void OnOwnOperation(Operation operation)
    {
        if (_submitted.Count > 0 && !context.IsSuspended && _submitted.Remove(operation))
            _inherited.RemoveAll(absence => ToOperation(absence) == operation);
    }

    /// <summary>Takes the evidence of a primary view's table.</summary>
    public void Update(IReadOnlyList<Absence> confirmed) => _current = [.. confirmed];

    private static Operation ToOperation(Absence absence) => absence.IsDeparture
        ? new Operation.DepartureRecalled(absence.Node, absence.Id)
        : new Operation.ConfirmAbsence(absence.Node, absence.Id, IsPermanent: false);
}
