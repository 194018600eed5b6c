using Membership.Failover.Table;
using Membership.Links;
using Membership.Replication;
using Membership.Totem;

namespace Membership.Failover.Local;

/// <summary>This node's copy of the resource table and its place in the view, which all parts of <see cref="FailoverNode"/> read.</summary>
internal sealed class LocalContext(NodeId self)
{
    public NodeId Self => self;

    /// <summary>The table. Adopting another state replaces it, so it must not be stored.</summary>
    public ResourceTable Table { get; set; } = new();

    /// <summary>The active protocol version. All members of a primary view switch at the same position.</summary>
    public uint ProtocolVersion { get; set; }

    /// <summary>The resources in this node's configuration file.</summary>
    public IReadOnlyList<ResourceSpec> OwnResources { get; set; } = [];

    /// <summary>The position of the last view, operation or event that this node applied.</summary>
    public LogPosition Position { get; set; }

    /// <summary>This node is in a primary view.</summary>
    public bool IsLive { get; set; }

    /// <summary>The view is transitional, so the next primary view may lack what is applied now.</summary>
    public bool IsSuspended { get; set; }

    /// <summary>The daemon is stopping for good. It starts nothing and takes no fencing action.</summary>
    public bool IsDeparting { get; set; }

    /// <summary>The daemon has announced a restart. It powers no node off, because it would not learn the result.</summary>
    public bool IsRestarting { get; set; }

    /// <summary>Something has changed since the last call to <see cref="FailoverNode.Settle"/>.</summary>
    public bool HasChanged { get; set; }

    /// <summary>The value of <c>timing.grace</c>.</summary>
    public TimeSpan Grace { get; set; }

    /// <inheritdoc cref="FailoverState.Rank"/>
    public NodeRank Rank { get; set; }

    public RankRule RankRule => new(Table.State);

    public bool CanDecide => IsLive && !IsSuspended;

    /// <summary>This node is the member that submits timed operations on behalf of all.</summary>
    public bool IsFirstMember => IsLive && Table.Members.First() == self;

    public InstanceView? FindInstance(string name) => Table.FindInstance(name, self);
}
