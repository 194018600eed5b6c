using Membership.Import;
using Membership.Settings;

namespace Membership.Cli.Tests;

/// <summary>Tests that keepalived's scripts keep their account.</summary>
public sealed class ScriptAccountImportTests : IDisposable
{
    private readonly RouterImportHarness _harness = new();

    public void Dispose() => _harness.Dispose();

    [Theory]
    [InlineData("script_user web", "web", "user: 'web'")]
    [InlineData("script_user web :logs", "web", "user: 'web', group: 'logs'")]
    [InlineData("", "keepalived_script", "user: 'keepalived_script'")]
    [InlineData("enable_script_security", "", "user: 'keepalived_script'")]
    public async Task Every_kind_of_script_gets_the_default_account(string globals, string existing, string expected)
    {
        _harness.Machine = _harness.Machine with { HasUser = user => user == existing };

        var text = await _harness.ImportAsync(Keepalived(globals, "", ""));

        AssertAccounts(text, expected);
        Assert.Equal(existing.Length == 0, text.Contains("this host has no such user", StringComparison.Ordinal));
    }

    [Fact]
    public async Task Account_of_a_script_overrides_the_default() =>
        AssertAccounts(await _harness.ImportAsync(Keepalived("script_user root", "user a b", " a b")), "user: 'a', group: 'b'");

    [Theory]
    [InlineData("script_user root", "keepalived_script")]
    [InlineData("", "")]
    public async Task Script_that_ran_as_root_has_no_user(string globals, string existing)
    {
        _harness.Machine = _harness.Machine with { HasUser = user => user == existing };

        Assert.DoesNotMatch("user: |runs as", await _harness.ImportAsync(Keepalived(globals, "", "")));
    }

    [Fact]
    public async Task Import_on_another_host_asks_whether_the_nodes_have_the_default_user()
    {
        _harness.Machine = LocalHostFacts.Unknown;

        var run = await _harness.TryImportAsync(Keepalived("", "", ""));

        Assert.Matches("action needed: .*If the nodes have the user keepalived_script", run.Error);
    }

    [Fact]
    public async Task Scripts_with_different_accounts_in_one_hook_each_change_to_their_own()
    {
        var text = await _harness.ImportAsync(
            "vrrp_instance V {\nvirtual_ipaddress { 10.0.0.100 }\nnotify_master /m\nnotify_backup /b a b\nnotify_fault /f c\n}");

        Assert.Contains("started: ['/m'], stopped: ['/usr/bin/setpriv', '--reuid=a', '--regid=b',", text, StringComparison.Ordinal);
        Assert.Matches("faulted: .'/bin/sh', '-c', 'exec /usr/bin/setpriv [^,]*', 'c', '/f'., on_standby", text);
    }

    [Fact]
    public async Task Root_script_of_a_server_does_not_inherit_the_account_of_its_balancer() => Assert.Contains(
        "notify: { server_down: ['/d'], user: 'root' }",
        await _harness.ImportAsync("virtual_server 10.0.0.100 80 {\nquorum_up /u web\nreal_server 10.0.0.11 80 {\nnotify_down /d\n}\n}"),
        StringComparison.Ordinal);

    [Fact]
    public async Task Script_security_omits_a_root_script_that_others_can_change_and_asks_to_protect_the_rest()
    {
        _harness.Machine = _harness.Machine with { FindPartOpenToOthers = static path => path == "/track" ? "/" : null };

        var run = await _harness.TryImportAsync(Keepalived("script_user root\nenable_script_security", "", ""));

        Assert.DoesNotContain("probes:", run.Output, StringComparison.Ordinal);
        Assert.Contains("action needed: script /track: not imported, because enable_script_security", run.Error, StringComparison.Ordinal);
        Assert.Contains("action needed: enable_script_security: the cluster does not repeat", run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public void Program_that_others_can_write_is_found_behind_a_link()
    {
        var (program, link) = (_harness.Scratch["program"], _harness.Scratch["link"]);
        File.WriteAllText(program, "");
        File.SetUnixFileMode(program, UnixFileMode.UserRead | UnixFileMode.OtherWrite);
        File.CreateSymbolicLink(link, program);

        Assert.Equal(link, HostAccounts.FindPartOpenToOthers(link));
        Assert.Null(HostAccounts.FindPartOpenToOthers("/bin/sh"));
    }

    private static void AssertAccounts(string text, string account) => Assert.All(
        [
            $"required: true, {account} }}", $"['/master'], {account}, wait", $"'FAULT', '100'], {account}, on_standby",
            $"command: ['/misc'], {account}, every", "server_down: ['/down'] }", $"available: ['/up'], {account} }}",
        ],
        expected => Assert.Contains(expected, text, StringComparison.Ordinal));

    private static string Keepalived(string globals, string userLine, string userWords) => $$"""
        global_defs {
        {{globals}}
        }
        vrrp_script s {
        script /track
        {{userLine}}
        }
        vrrp_instance V {
        virtual_ipaddress { 10.0.0.100 }
        track_script { s }
        notify_master /master{{userWords}}
        notify /generic{{userWords}}
        }
        virtual_server 10.0.0.100 80 {
        quorum_up /up{{userWords}}
        real_server 10.0.0.11 80 {
        notify_down /down{{userWords}}
        MISC_CHECK {
        misc_path /misc
        {{userLine}}
        }
        }
        }
        """;
}
