using Membership.Failover;
using Membership.Quorum;

namespace Membership.Daemon.WhatIf;

/// <summary>Words the reason of a predicted placement.</summary>
internal static class PlacementForecast
{
    /// <summary>A resource's own reason reports the choice of its node as a past event, which a forecast is not.</summary>
    public static NodeText Describe(ResourceStatus predicted) => (predicted.Code, predicted.Owner) switch
    {
        (ReasonCodes.Preferred, { } node) => (NodeText)$"node {node} would be the first preferred node that can run it",
        (ReasonCodes.OnlyCandidate, { } node) => (NodeText)$"node {node} would be the only one that can run it",
        (ReasonCodes.LeastLoaded, { } node) => (NodeText)$"node {node} would have the fewest resources",
        _ => predicted.Reason,
    };
}
