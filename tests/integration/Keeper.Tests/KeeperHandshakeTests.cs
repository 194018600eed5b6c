using System.Text.Json;
using Membership.KeeperContract;

namespace Membership.Keeper.Tests;

/// <summary>Tests which releases the daemon and the keeper accept, and what they send for release 0.3.0.</summary>
public sealed class KeeperHandshakeTests
{
    [Theory]
    [InlineData(null, false)]
    [InlineData("unknown", false)]
    [InlineData("0.2.0", false)]
    [InlineData("0.2.1798000000", false)]
    [InlineData("0.3.0", true)]
    [InlineData("0.4.4102444800", true)]
    [InlineData("0.10.0", true)]
    [InlineData("1.0.0", true)]
    public void Release_is_supported_from_0_3_on(string? version, bool isSupported) =>
        Assert.Equal(isSupported, KeeperHandshake.IsSupported(version));

    [Fact]
    public void Handshake_carries_the_flags_that_release_0_3_reads()
    {
        Assert.Equal(
            ["supports_claims", "supports_suspension", "supports_time_left"],
            ListFlags(KeeperJson.SerializeLine(new KeeperCommand.Hello("n1", "1f", "0.4.0"))));
        Assert.Equal(
            ["supports_check_changes", "supports_claims", "supports_suspension", "supports_timed_policies"],
            ListFlags(KeeperJson.SerializeLine(new KeeperEvent.Inventory([], "0.4.0"))));
    }

    [Fact]
    public void Handshake_of_release_0_3_is_read()
    {
        var hello = """
            {"message":"hello","node":"n1","boot":"1f","version":"0.3.0","supports_maintenance":true,"supports_attributes":true,
            "supports_suspension":true,"supports_claims":true,"supports_time_left":true}
            """u8;
        var holding = """
            {"message":"holding","resources":[],"version":"0.3.0","watchdog_ms":5,"fences":true,"supports_maintenance":true,
            "reports_inactive":true,"reports_readiness":true,"supports_attributes":true,"has_routers":true,"supports_balancers":true,
            "supports_suspension":true,"supports_claims":true,"supports_check_changes":true,"supports_timed_policies":true}
            """u8;

        Assert.True(KeeperJson.TryRead(hello, out KeeperCommand? command, out _));
        Assert.True(KeeperJson.TryRead(holding, out KeeperEvent? keeperEvent, out _));

        Assert.Equal(new KeeperCommand.Hello("n1", "1f", "0.3.0"), command);
        Assert.True(keeperEvent is KeeperEvent.Inventory { Version: "0.3.0", WatchdogMs: 5, HasRouters: true });
    }

    private static string[] ListFlags(byte[] line)
    {
        using var json = JsonDocument.Parse(line);
        var flags = json.RootElement.EnumerateObject().Where(static each => each.Value.ValueKind == JsonValueKind.True);
        return [.. flags.Select(static each => each.Name).Order(StringComparer.Ordinal)];
    }
}
