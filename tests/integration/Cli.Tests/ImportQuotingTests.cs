using Membership.Cli.Run;
using YamlDotNet.RepresentationModel;

namespace Membership.Cli.Tests;

/// <summary>Tests that imported values reach membership.yaml unchanged, regardless of special characters, byte order marks and line endings.</summary>
public sealed class ImportQuotingTests : IDisposable
{
    private const string HeartbeatMain = "bcast eth0\nnode n1 n2\n";
    private const string Ucarp = "ucarp -i eth0 -s 10.0.0.1 -v 1 -a 10.0.0.100";

    private readonly Scratch _scratch = new();

    public void Dispose() => _scratch.Dispose();

    private async Task<string> Import(string file, string text, bool isTold = false)
    {
        await File.WriteAllTextAsync(_scratch[file], text);
        var run = await MbrRun.With(
            new MbrSetup(new FakeConnector()) { Environment = { ["MBR_DAEMON"] = SourceTree.Daemon }, Time = TimeProvider.System, Machine = LocalHost.Unknown },
            "config", "import", _scratch[file], "--nodes", "n1=10.0.0.1,n2=10.0.0.2");
        Assert.True(run.ExitCode == 0, run.Error);
        return isTold ? run.Error : run.Output;
    }

    private void WriteHeartbeat()
    {
        File.WriteAllText(_scratch["ha.cf"], HeartbeatMain);
        File.WriteAllText(_scratch["authkeys"], "auth 1\n1 crc");
        File.SetUnixFileMode(_scratch["authkeys"], NewFile.SecretMode);
    }

    private static YamlNode Yaml(string text)
    {
        var stream = new YamlStream();
        stream.Load(new StringReader(text));
        return stream.Documents[0].RootNode;
    }

    private static string? Second(YamlNode words) => ((YamlScalarNode)words[1]).Value;

    [Theory]
    [InlineData("/srv/a\"b'c\\d")]
    [InlineData("{a: [b], *c, &d, !e}")]
    [InlineData("%@`|>?-,~")]
    [InlineData("no")]
    [InlineData("1.10")]
    [InlineData("$HOME")]
    [InlineData("größe\u0085\u2028\u0001\U0001f642")]
    public async Task Arguments_of_a_script_stay_as_they_are(string value)
    {
        var word = value.Replace(" ", "", StringComparison.Ordinal);
        WriteHeartbeat();

        var text = await Import("haresources", $"n1 /etc/my:script::first::{word}");

        Assert.Equal(word, Second(Yaml(text)["resources"][0]["arguments"]));
        Assert.DoesNotContain("\\ud83d", text, StringComparison.OrdinalIgnoreCase);   // An escaped surrogate is valid in JSON but not in YAML.
    }

    [Theory]
    [InlineData("{a:b},[c]")]
    [InlineData("#1!")]
    [InlineData("größe\U0001f642")]
    [InlineData("c:\\d")]
    public async Task Arguments_of_a_notify_script_stay_as_they_are(string value)
    {
        var text = await Import("keepalived.conf", $"vrrp_instance V {{\nvirtual_ipaddress {{ 10.0.0.100 }}\nnotify_master \"/etc/x {value}\"\n}}");

        Assert.Equal(value, Second(Yaml(text)["resources"][1]["started"]));
    }

    [Theory]
    [InlineData("'/etc/my \"own\": up.sh'", "/etc/my \"own\": up.sh")]
    [InlineData("\"/etc/a\\\"b, #c\"", "/etc/a\"b, #c")]
    [InlineData("/etc/my\\ up.sh # as before", "/etc/my up.sh")]
    public async Task The_hook_that_is_proposed_for_ucarp_can_be_copied(string written, string value)
    {
        var told = await Import("rc.local", $"{Ucarp} -u {written}", isTold: true);

        var hook = told.Split('\n').First(static line => line.Contains("- { name: notify", StringComparison.Ordinal));
        Assert.Equal(value, ((YamlScalarNode)Yaml(hook[hook.IndexOf("- {", StringComparison.Ordinal)..])[0]["started"][0]).Value);
    }

    [Theory]
    [InlineData("haresources", "n1 10.0.0.100\nn2 10.0.0.101")]
    [InlineData("keepalived.conf", "vrrp_instance V {\nvirtual_ipaddress {\n10.0.0.100\n10.0.0.101\n}\n}")]
    [InlineData("rc.local", $"{Ucarp}\nucarp -i eth0 -s 10.0.0.1 -v 2 -a 10.0.0.101\n")]
    [InlineData("vip-001.conf", "VIP_ADDRESS=\"10.0.0.100\" # shared\nBIND_INTERFACE=eth0")]
    public async Task A_file_of_another_system_says_the_same(string file, string text)
    {
        static string Translation(string imported) => string.Join('\n', imported.Split('\n').Where(static line => !line.TrimStart().StartsWith('#')));
        WriteHeartbeat();
        var plain = Translation(await Import(file, text));

        var other = Translation(await Import(file, "\ufeff" + text.Replace("\n", "\r\n", StringComparison.Ordinal)));

        Assert.Contains("\"10.0.0.100", plain, StringComparison.Ordinal);
        Assert.Equal(plain, other);
    }
}
