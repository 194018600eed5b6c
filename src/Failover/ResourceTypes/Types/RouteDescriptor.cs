namespace Membership.ResourceTypes;

/// <summary>A route. It is not probed, because a route on another node does no harm.</summary>
internal sealed class RouteDescriptor() : ResourceDescriptor<RouteSettings>("route")
{
    public override bool CanBeForgotten(string settings) => true;
}
