using Membership.KeeperContract;

namespace Membership.Requests;

/// <summary>The side effects that <see cref="ConsumerResourceTable"/> requests from its host.</summary>
public interface IConsumerEffects
{
    /// <summary>
    /// Saves the resources that clients may be running, for the next daemon run. Returns null on success, otherwise an error message.
    /// </summary>
    string? Persist(IReadOnlyList<ConsumerRecord> holds);

    /// <summary>Reports the result of a command to the node, with the same events that a keeper uses.</summary>
    void NotifyNode(KeeperEvent keeperEvent);

    /// <summary>
    /// Reports that a client has offered to serve a resource, which makes the resource's earlier failures on this node obsolete.
    /// </summary>
    void OnOffered(string name);
}
