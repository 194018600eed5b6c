using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd.Differential;

/// <summary>Runs a heartbeat pair beside the import of its files.</summary>
[Trait("Depth", "system")]
public sealed class HeartbeatTests(ITestOutputHelper output)
{
    [LabFact]
    public async Task Pair_with_an_address_and_a_script()
    {
        using var both = new Comparison(output);
        await both.StartAsync(
            "heartbeat",
            static _ =>
            [
                ("/etc/ha.d/ha.cf", "keepalive 1\ndeadtime 5\ninitdead 20\nbcast eth0\nauto_failback on\nnode n1\nnode n2\n"),
                ("/etc/ha.d/haresources", "n1 IPaddr2::10.0.0.100/24/eth0 service\n"),
                ("/etc/ha.d/authkeys", "auth 1\n1 sha1 secret\n"),
            ],
            static root => $"{root}/etc/ha.d");

        await both.CompareAsync("the standby reboots", "n1", pair => both.Reboot(pair, "n2"));
        await both.CompareAsync("the owner reboots", "n1", pair => both.Reboot(pair, "n1"));
        await both.CompareAsync("the owner loses power", "n2", static pair => pair.PowerOff("n1"));
        await both.CompareAsync("the power returns", "n1", pair => both.PowerOn(pair, "n1"));

        // heartbeat keeps serving on a host without a carrier.
        await both.CompareServerAsync("the owner's cable is pulled", "n2", static pair => pair.Lab.PullCable("n1"));
        await both.Import.Lab.WaitUntilAsync("n1", "! ip address | grep 10.0.0.100/");

        // After a partition, heartbeat restarts itself on both hosts and sometimes exits instead, so it is no reference here.
        both.Import.Lab.PlugCable("n1");
        await Comparison.WaitForServerAsync(both.Import, "the cable is plugged in", "n1");
    }
}
