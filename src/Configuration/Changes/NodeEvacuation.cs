using Membership.Client;
using Membership.V1;

namespace Membership.Changes;

/// <summary>Moves the resources off the members that a change removes. The members stay in standby, so that nothing returns.</summary>
internal sealed class NodeEvacuation(ConfigurationClient client, IReadOnlyList<uint> leaving)
{
    private readonly List<ResourceNode> _changed = [];

    /// <summary>Whether this run has put a node in standby.</summary>
    public bool HasChangedNodes => _changed.Count > 0;

    private ResourceClient Resources => client.Daemon.Resources;

    /// <summary>Throws if a resource is on hold on one of the members.</summary>
    public void ThrowIfHeld(ResourceTable table)
    {
        if (ListRemaining(table).FirstOrDefault(static each => each.Held) is { } held)
            throw new ChangeException(
                ChangeError.Refused, $"{held.Name} is on hold on a node that the change removes. Run mbr resource release {held.Name}");
    }

    /// <exception cref="ChangeException">A resource does not leave its node.</exception>
    public async Task RunAsync(TimeSpan limit, CancellationToken cancellationToken)
    {
        if (leaving.Count == 0) return;
        var table = await Resources.ListAsync(cancellationToken);
        if (table.Resources.Count == 0) return;
        ThrowIfHeld(table);
        foreach (var node in table.Nodes.Where(node => leaving.Contains(node.Node) && !node.Standby))
        {
            await SetStandbyAsync(node, cancellationToken);
            _changed.Add(node);
        }

        table = await client.PollAsync(Resources.ListAsync, each => !ListRemaining(each).Any(), limit, cancellationToken);
        if (ListRemaining(table).FirstOrDefault() is { } left)
            throw new ChangeException(
                ChangeError.Refused, $"{left.Name} has not left a node that the change removes: {left.Reason.TrimEnd('.')}");
    }

    /// <summary>Ends the standby after a refused or interrupted change, and returns a clause about the result.</summary>
    public async Task<string> UndoAsync()
    {
        var names = string.Join(", ", _changed.Select(static node => node.Name));
        try
        {
            foreach (var node in _changed) await Resources.SetStandbyAsync(node.Node, standby: false, CancellationToken.None);
            return $"Resources may have moved off {names} meanwhile; the standby has ended";
        }
        catch (MembershipException error)
        {
            return $"The standby of {names} remains ({error.Detail.TrimEnd('.')}); end it with mbr node online";
        }
    }

    private IEnumerable<ResourceStatus> ListRemaining(ResourceTable table) => table.Resources.Where(each => leaving.Contains(each.Owner));

    private async Task SetStandbyAsync(ResourceNode node, CancellationToken cancellationToken)
    {
        try
        {
            await Resources.SetStandbyAsync(node.Node, standby: true, cancellationToken);
        }
        catch (MembershipException error)
        {
            throw new ChangeException(ChangeError.Refused, $"{node.Name} cannot be put in standby: {error.Detail.TrimEnd('.')}");
        }
    }
}
