using Membership.KeeperContract;

namespace Membership.Keeper.Tests;

/// <summary>Tests the programs that receive alerts.</summary>
[Trait("Depth", "daemons")]
public class AlertCommandTests
{
    private const int TimeoutMs = 20_000;

    [Fact]
    public async Task Program_reads_the_input_unchanged()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        var program = await keeper.WriteExecutableAsync("store", "#!/bin/sh\ncat >\"$0.input\"\n");
        var input = "$(id) ${secret_file:/no/such/file} é\n" + new string('x', 300_000);

        Assert.Null(await RunAsync(keeper, program, input, TimeoutMs));
        Assert.Equal(input, await File.ReadAllTextAsync($"{program}.input"));
    }

    [Theory]
    [InlineData("echo first; echo no route >&2; exit 75", TimeoutMs, "exited with code 75; last output: no route")]
    [InlineData("exec sleep 1000", 500, "did not finish within 0.5 s and was killed")]
    public async Task Failure_of_a_program_that_ignores_its_input_is_explained(string script, int timeoutMs, string reason)
    {
        await using var keeper = await KeeperHarness.StartAsync();
        var program = await keeper.WriteExecutableAsync("fail", $"#!/bin/sh\n{script}\n");

        Assert.Equal($"{program} {reason}", await RunAsync(keeper, program, new string('x', 300_000), timeoutMs));
    }

    [Fact]
    public async Task Missing_program_is_named()
    {
        await using var keeper = await KeeperHarness.StartAsync();

        Assert.Contains("/no/such/program", await RunAsync(keeper, "/no/such/program", "", TimeoutMs), StringComparison.Ordinal);
    }

    private static async Task<string?> RunAsync(KeeperHarness keeper, string program, string input, int timeoutMs)
    {
        await using var daemon = await keeper.ConnectDaemonAsync();
        Assert.True(await daemon.Connection.SendAsync(new KeeperCommand.Alert("ops", [program], null, input, timeoutMs), default));
        return (await daemon.WaitForEventAsync<KeeperEvent.AlertResult>()).Error;
    }
}
