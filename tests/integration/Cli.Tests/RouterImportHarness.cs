using System.Net;
using System.Text;
using Membership.Configuration;
using Membership.Import;
using Membership.Settings;

namespace Membership.Cli.Tests;

/// <summary>Imports files for the nodes lb1 and lb2 in a scratch directory.</summary>
internal sealed class RouterImportHarness : IDisposable
{
    private static readonly LocalHostFacts Host = new("lb1", [new LocalAddress("eth0", IPAddress.Parse("10.0.0.1"))], static _ => false)
    {
        LoopbackAddresses = [IPAddress.Loopback, IPAddress.Parse("10.0.1.250")],
        ReadText = static file => file == "/etc/services" ? "# ports\nhttp\t80/tcp\twww # web\n" : null,
    };

    public ScratchDirectory Scratch { get; } = new();

    /// <summary>The host on which the import runs. By default it is the node lb1.</summary>
    public LocalHostFacts Machine { get; set; } = Host;

    public void Dispose() => Scratch.Dispose();

    /// <summary>Runs the import, which must not print the password "geheim".</summary>
    public async Task<MbrRun> TryImportAsync(string text, params string[] options)
    {
        await File.WriteAllTextAsync(Scratch["old.conf"], text);
        var run = await RunAsync(["import", Scratch["old.conf"], "--nodes", "lb1=10.0.0.1,lb2=10.0.0.2", .. options]);
        Assert.DoesNotContain("geheim", run.Output + run.Error, StringComparison.Ordinal);
        return run;
    }

    /// <summary>Returns the imported configuration, which must be valid, with single instead of double quotes.</summary>
    public Task<string> ImportAsync(string text, params string[] options) => ImportAsync(text, 0, options);

    /// <summary>Like <see cref="ImportAsync(string, string[])"/>, for a file from which a resource is left out.</summary>
    public Task<string> ImportPartlyAsync(string text) => ImportAsync(text, 65, []);

    private async Task<string> ImportAsync(string text, int exitCode, string[] options)
    {
        var run = await TryImportAsync(text, options);
        Assert.True(run.ExitCode == exitCode, run.Error);
        Assert.Equal(exitCode != 0, run.Error.Contains("the configuration is incomplete", StringComparison.Ordinal));
        if (!options.Contains("--out"))
            Assert.Empty(ConfigurationReader.Read("membership.yaml", Encoding.UTF8.GetBytes(run.Output), null).Errors);
        return run.Output.Replace('"', '\'');
    }

    /// <summary>Like <see cref="ImportAsync(string, string[])"/>, but the files must also pass <c>config check</c>.</summary>
    public async Task<string> ImportAndCheckAsync(string text, params string[] options)
    {
        await ImportAsync(text, [.. options, "--out", Scratch.Folder]);
        var check = await RunAsync(["check", Scratch["membership.yaml"]]);
        Assert.True(check.ExitCode == 0, check.Output + check.Error);
        return await ImportAsync(text, options);
    }

    /// <summary>Asserts that the import fails with an error that contains <paramref name="expected"/>.</summary>
    public async Task AssertRefusedAsync(string text, string expected, params string[] options)
    {
        var run = await TryImportAsync(text, options);
        Assert.Equal(65, run.ExitCode);
        Assert.Contains(expected, run.Error, StringComparison.Ordinal);
    }

    private Task<MbrRun> RunAsync(string[] arguments) => MbrRun.RunWithSetupAsync(
        new MbrSetup(new FakeConnector())
        {
            Time = TimeProvider.System,
            Host = Machine,
        },
        ["config", .. arguments]);
}
