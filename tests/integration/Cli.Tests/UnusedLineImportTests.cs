namespace Membership.Cli.Tests;

/// <summary>Tests that each line of a section that is not imported has a note of its own.</summary>
public sealed class UnusedLineImportTests : IDisposable
{
    private const string Instance = "vrrp_instance V {\nvirtual_ipaddress { 10.0.0.100 }\n}\n";

    private readonly RouterImportHarness _harness = new();

    public void Dispose() => _harness.Dispose();

    [Theory]
    [InlineData("global_defs {\n}\nunknown {\na 1\nb {\nc\n}\n}", 2)]
    [InlineData("static_routes {\n10.2.0.0/16 dev eth0\n10.3.0.0/16 dev eth0\n}", 0)]
    [InlineData("global_defs {\nnotification_email {\na@example.com\n}\nnotify_fifo /run/f\nvrrp_strict\n}", 1)]
    [InlineData("vrrp_script unused {\nscript /bin/true\ninterval 2\nweight 3\n}", 0)]
    [InlineData("vrrp_instance W {\nstate BACKUP\ninterface eth0\npriority 7\n}", 0)]
    [InlineData("virtual_server fwmark 1 {\nlb_kind DR\nalpha\nreal_server 10.0.0.11 80 {\nTCP_CHECK {\nretry 2\n}\n}\n}", 0)]
    [InlineData("virtual_server 10.0.0.100 80 {\nlb_kind TUN\nreal_server 10.0.0.11 80 {\nweight 2\n}\n}", 0)]
    [InlineData("virtual_server 10.0.0.100 80 {\nreal_server 10.0.0.11 80 {\nTCP_CHECK\nHTTP_GET {\nurl {\npath /\n}\n}\n}\n}", 3)]
    public async Task Each_line_is_listed(string lines, int importedLineCount)
    {
        var text = (await _harness.TryImportAsync($"{lines}\n{Instance}")).Output;

        foreach (var (index, line) in lines.Split('\n').Index().Skip(importedLineCount).Where(static each => each.Item != "}"))
            Assert.Contains($"\n# old.conf {index + 1}: {line.TrimEnd(' ', '{')}: ", text, StringComparison.Ordinal);
    }
}
