using Membership.Cli.Run;
using Membership.Import;
using YamlDotNet.RepresentationModel;

namespace Membership.Cli.Tests;

/// <summary>
/// Tests that imported values reach membership.yaml unchanged, regardless of special characters, byte order marks and line endings.
/// </summary>
public sealed class ImportQuotingTests : IDisposable
{
    private const string HeartbeatConfig = "bcast eth0\nnode n1 n2\n";
    private const string Ucarp = "ucarp -i eth0 -s 10.0.0.1 -v 1 -a 10.0.0.100";

    private readonly ScratchDirectory _scratch = new();

    public void Dispose() => _scratch.Dispose();

    private async Task<string> Import(string file, string text, bool returnStandardError = false)
    {
        await File.WriteAllTextAsync(_scratch[file], text);
        var run = await MbrRun.RunWithSetupAsync(
            new MbrSetup(new FakeConnector())
            {
                Time = TimeProvider.System,
                Host = LocalHostFacts.Unknown,
            },
            "config", "import", _scratch[file], "--nodes", "n1=10.0.0.1,n2=10.0.0.2");
        Assert.True(run.ExitCode == 0, run.Error);
        return returnStandardError ? run.Error : run.Output;
    }

    private void WriteHeartbeatFiles()
    {
        File.WriteAllText(_scratch["ha.cf"], HeartbeatConfig);
        File.WriteAllText(_scratch["authkeys"], "auth 1\n1 crc");
        File.SetUnixFileMode(_scratch["authkeys"], NewFile.SecretMode);
    }

    private static YamlNode ParseYaml(string text)
    {
        var stream = new YamlStream();
        stream.Load(new StringReader(text));
        return stream.Documents[0].RootNode;
    }

    private static string? SecondItem(YamlNode sequence) => ((YamlScalarNode)sequence[1]).Value;

    [Theory]
    [InlineData("/srv/a\"b'c\\d")]
    [InlineData("{a: [b], *c, &d, !e}")]
    [InlineData("%@`|>?-,~")]
    [InlineData("no")]
    [InlineData("1.10")]
    [InlineData("$HOME")]
    [InlineData("größe\u0085\u2028\u0001\U0001f642")]
    public async Task Heartbeat_script_arguments_with_special_characters_are_preserved(string value)
    {
        var argument = value.Replace(" ", "", StringComparison.Ordinal);
        WriteHeartbeatFiles();

        var text = await Import("haresources", $"n1 /etc/my:script::first::{argument}");

        Assert.Equal(argument, SecondItem(ParseYaml(text)["resources"][0]["arguments"]));
        // An escaped surrogate is valid in JSON but not in YAML.
        Assert.DoesNotContain("\\ud83d", text, StringComparison.OrdinalIgnoreCase);
    }

    [Theory]
    [InlineData("{a:b},[c]")]
    [InlineData("#1!")]
    [InlineData("größe\U0001f642")]
    [InlineData("$HOME*")]
    public async Task Keepalived_notify_script_arguments_with_special_characters_are_preserved(string value)
    {
        var text = await Import(
            "keepalived.conf", $"vrrp_instance V {{\nvirtual_ipaddress {{ 10.0.0.100 }}\nnotify_master \"/etc/x {value}\"\n}}");

        Assert.Equal(value, SecondItem(ParseYaml(text)["resources"][1]["started"]));
    }

    // keepalived 2.2.7 passed these arguments to a script.
    [Theory]
    [InlineData("""'/etc/x "b c"' """, "b c")]
    [InlineData("\"/etc/x 'b c'\"", "b c")]
    [InlineData("\"/etc/x '' a\"", "")]
    [InlineData(""" "/etc/x 'a \"q\" b'" """, "a \"q\" b")]
    [InlineData(""" "/etc/x c\\d" """, "cd")]
    [InlineData(""" "/etc/x \x41\101\tb" """, "AA")]
    public async Task Keepalived_command_loses_its_quotes_and_escapes_in_two_passes(string command, string argument)
    {
        var text = await Import("keepalived.conf", $"vrrp_instance V {{\nvirtual_ipaddress {{ 10.0.0.100 }}\nnotify_master {command}\n}}");

        Assert.Equal(argument, SecondItem(ParseYaml(text)["resources"][1]["started"]));
    }

    [Theory]
    [InlineData("'/etc/my \"own\": up.sh'", "/etc/my \"own\": up.sh")]
    [InlineData("\"/etc/a\\\"b, #c\"", "/etc/a\"b, #c")]
    [InlineData("/etc/my\\ up.sh # as before", "/etc/my up.sh")]
    public async Task Suggested_ucarp_hook_is_valid_YAML_with_the_original_script_path(string shellArgument, string value)
    {
        var standardError = await Import("rc.local", $"{Ucarp} -u {shellArgument}", returnStandardError: true);

        var hook = standardError.Split('\n').First(static line => line.Contains("- { name: notify", StringComparison.Ordinal));
        Assert.Equal(value, ((YamlScalarNode)ParseYaml(hook[hook.IndexOf("- {", StringComparison.Ordinal)..])[0]["started"][0]).Value);
    }

    [Theory]
    [InlineData("haresources", "n1 10.0.0.100\nn2 10.0.0.101")]
    [InlineData("keepalived.conf", "vrrp_instance V {\nvirtual_ipaddress {\n10.0.0.100\n10.0.0.101\n}\n}")]
    [InlineData("rc.local", $"{Ucarp}\nucarp -i eth0 -s 10.0.0.1 -v 2 -a 10.0.0.101\n")]
    [InlineData("vip-001.conf", "VIP_ADDRESS=\"10.0.0.100\" # shared\nBIND_INTERFACE=eth0")]
    public async Task Byte_order_mark_and_CRLF_line_endings_do_not_change_the_import(string file, string text)
    {
        static string StripComments(string imported) =>
            string.Join('\n', imported.Split('\n').Where(static line => !line.TrimStart().StartsWith('#')));
        WriteHeartbeatFiles();
        var plain = StripComments(await Import(file, text));

        var windowsStyle = StripComments(await Import(file, "\ufeff" + text.Replace("\n", "\r\n", StringComparison.Ordinal)));

        Assert.Contains("\"10.0.0.100", plain, StringComparison.Ordinal);
        Assert.Equal(plain, windowsStyle);
    }
}
