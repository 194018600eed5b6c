using System.Collections.Immutable;
using Membership.Links;

namespace Membership.Tests.Edits;

/// <summary>Everything that the operator has asked for and not taken back. It is kept apart from the product's table.</summary>
/// <param name="File">The configuration.</param>
internal sealed record OperatorIntent(ImmutableList<Service> File)
{
    /// <summary>The names on hold. A name stays here when it is removed, until it is released or added again.</summary>
    public ImmutableHashSet<string> Held { get; init; } = [];

    /// <summary>The things that were stopped under any name, and not started since.</summary>
    public ImmutableHashSet<string> Stopped { get; init; } = [];

    /// <summary>The nodes that are in standby or shutting down.</summary>
    public ImmutableHashSet<NodeId> Vacated { get; init; } = [];

    /// <summary>The target of the last move of each thing.</summary>
    public ImmutableDictionary<string, NodeId> Moves { get; init; } = ImmutableDictionary<string, NodeId>.Empty;

    public Service? FindByThing(string? thing) => File.Find(service => service.Thing == thing);

    /// <summary>Returns the service and all that need it, directly or through others.</summary>
    public IEnumerable<Service> ListDependents(Service support) =>
        File.Where(service => service.Needs == support.Thing).SelectMany(ListDependents).Prepend(support);

    public Service FindHead(Service service) => FindByThing(service.Needs) is { IsClone: false } leader ? FindHead(leader) : service;
}
