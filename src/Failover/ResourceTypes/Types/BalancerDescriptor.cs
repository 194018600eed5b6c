namespace Membership.ResourceTypes;

/// <summary>A load balancer on a virtual IP.</summary>
internal sealed class BalancerDescriptor() : ResourceDescriptor<BalancerSettings>("balancer")
{
    public override bool IsSilencedByKernel => true;

    public override bool IsTiedToName => true;
}
