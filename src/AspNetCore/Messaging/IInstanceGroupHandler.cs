using Membership.Client;

namespace Membership.AspNetCore.Messaging;

/// <summary>Receives the events of an <see cref="InstanceGroup"/> in order, one at a time, on the thread pool.</summary>
internal interface IInstanceGroupHandler
{
    /// <summary>Handles a message of any instance. The send of an own message completes after this method has returned.</summary>
    void OnMessage(Member sender, bool isOwn, InstanceMessageReader message);

    void OnMembersChanged(GroupUpdate.MembersChanged changed);

    /// <summary>Reports that this instance misses messages from now on.</summary>
    void OnGap(InstanceGap gap);

    /// <summary>Reports that this instance receives all messages again. <see cref="InstanceGroup.IsAvailable"/> is still false.</summary>
    void OnGapEnded(InstanceGap gap);
}

/// <summary>The reason why an instance misses messages.</summary>
internal enum InstanceGap
{
    Disconnected,
    NoQuorum,

    /// <summary>The instance was too slow, and discarded its unprocessed messages.</summary>
    Overflow,
}
