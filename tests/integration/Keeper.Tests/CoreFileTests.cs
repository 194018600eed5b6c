using System.Text.Json;

namespace Membership.Keeper.Tests;

/// <summary>The flag that prevents a core file also closes /proc/PID/exe to peers without CAP_SYS_PTRACE, which shows it.</summary>
[Trait("Depth", "daemons")]
public sealed class CoreFileTests
{
    [Theory]
    [InlineData("", "service")]
    [InlineData("1", "keeper service")]
    public async Task Keeper_is_dumpable_only_on_request_and_its_service_always(string isAllowed, string dumpable)
    {
        const string Script =
            "readlink /proc/$PPID/exe >/dev/null && printf 'keeper '; readlink /proc/$$/exe >/dev/null && echo service";
        string[] unprivileged = Environment.IsPrivilegedProcess ? ["setpriv", "--bounding-set=-sys_ptrace"] : [];
        await using var keeper =
            await KeeperHarness.StartAsync(wrapperCommand: [.. unprivileged, "env", $"MEMBERSHIP_CORE_FILES={isAllowed}"]);
        await using var daemon = await keeper.ConnectDaemonAsync();
        var result = Path.Join(keeper.Directory, "result");

        await daemon.StartResourceAsync(
            "a", 1, $$"""{"command":["/bin/sh","-c",{{JsonSerializer.Serialize($"exec >{result}; {Script}")}}]}""");
        await daemon.WaitForStoppedAsync(1);

        Assert.Equal($"{dumpable}\n", await File.ReadAllTextAsync(result));
    }
}
