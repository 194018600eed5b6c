using Membership.Keeper.Addresses;

namespace Membership.Keeper.Tests;

/// <summary>Tests that the keeper asks the kernel for a feature, because distributions backport features to older versions.</summary>
[Trait("Depth", "daemons")]
public class KernelFeatureTests
{
    [NetworkFact]
    public void Trial_tells_the_egress_hook_from_a_missing_one_and_leaves_no_table()
    {
        using var network = new TwoHostNetwork();

        var errnos = network.CreateOnKeeperHost<int[]>(
            static () => [VirtualMacDevices.TryDeviceHook(VirtualMacDevices.EgressHook), VirtualMacDevices.TryDeviceHook(hook: 3)]);

        Assert.Equal([0, VirtualMacDevices.NotSupported], errnos);
        Assert.DoesNotContain("membership_", network.RunProgramOnKeeperHost("nft", "list", "ruleset"), StringComparison.Ordinal);
    }
}
