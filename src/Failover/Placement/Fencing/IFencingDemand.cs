using Membership.Failover.Activity;
using Membership.Links;

namespace Membership.Failover.Fencing;

/// <summary>The instances' wishes, as far as fencing needs them. Fencing does not see the relations between instances.</summary>
internal interface IFencingDemand
{
    /// <summary>The instances that should run, have a target, are not on hold, and that no member has.</summary>
    IEnumerable<InstanceActivity> Waiting { get; }

    /// <summary>The instances that are neither stopped, on hold nor removed.</summary>
    IEnumerable<InstanceActivity> Managed { get; }

    /// <summary>Returns true if a member other than this one could run the instance.</summary>
    bool CanRunElsewhere(InstanceActivity instance, NodeId node);

    /// <summary>Returns true if a node was fenced within the hour for an earlier grant, and no start has succeeded since.</summary>
    bool WasFencedInVain(InstanceActivity instance, ulong number);

    /// <summary>Records a decision to fence a member against the instances that it has failed to stop.</summary>
    void OnMemberFenced(NodeId node);

    /// <summary>Returns true if everything that can leave this member has left it.</summary>
    bool HasReleasedAllItCan(NodeId node);

    /// <summary>Returns true if a keeper is starting the instance, and has reported no failure.</summary>
    bool IsStarting(string name);

    /// <summary>Returns true if an absent node keeps the instance running because an instance on hold stands on it.</summary>
    bool IsKeptForHold(InstanceActivity instance, NodeId node);

    /// <summary>Returns true if a departing node was not asked to stop the instance, because an instance on hold stands on it.</summary>
    bool WasLeftForHold(InstanceActivity instance, NodeId node);
}
