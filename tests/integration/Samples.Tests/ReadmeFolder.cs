using System.Text.RegularExpressions;
using Membership.Namespaces;
using Xunit;

namespace Membership.Samples.Tests;

/// <summary>A folder that is prepared by the commands of the first page, taken from there letter by letter; only the place is that of the test.</summary>
public sealed partial class ReadmeFolder : IDisposable
{
    private static readonly TimeSpan BuildLimit = TimeSpan.FromMinutes(5);

    private readonly string _above = Directory.CreateTempSubdirectory("readme-").FullName;
    private readonly Lazy<string> _prepared;

    public ReadmeFolder() => _prepared = new(Prepare);

    /// <summary>The program below a heading of a document.</summary>
    public static string ProgramOf(string document, string heading) => Blocks(document, heading).First(static block => block.Language == "csharp").Text.TrimEnd();

    /// <summary>What is typed below a heading: blocks without a language.</summary>
    public static string[] CommandsOf(string document, string heading) => [.. Blocks(document, heading).Where(static block => block.Language.Length == 0).Select(static block => block.Text)];

    /// <summary>Starts a program that is in the folder.</summary>
    /// <param name="file">Its name there.</param>
    /// <param name="program">What is in it.</param>
    /// <param name="command">As the page says it.</param>
    /// <param name="socket">Of the daemon that the test means.</param>
    internal SampleRun Start(string file, string program, string command, string socket)
    {
        Assert.Matches(DemoSocket(), command);
        File.WriteAllText(Path.Combine(_prepared.Value, file), program);
        return SampleRun.StartCommand(DemoSocket().Replace(command, socket), _prepared.Value);
    }

    public void Dispose() => Directory.Delete(_above, recursive: true);

    private static IEnumerable<(string Language, string Text)> Blocks(string document, string heading)
    {
        var text = File.ReadAllText(Path.Combine(DaemonProgram.RepositoryRoot, document));
        var section = text[text.IndexOf(heading, StringComparison.Ordinal)..];
        var end = section.IndexOf("\n## ", StringComparison.Ordinal);
        return Fence().Matches(end < 0 ? section : section[..end]).Select(static block => (block.Groups["language"].Value, block.Groups["text"].Value));
    }

    private string Prepare()
    {
        LeadToNoRegistry();
        var folder = Path.Combine(_above, "hello");
        var commands = CommandsOf("README.md", ReadmeTests.FirstProgram)[0].Replace("/tmp/hello", folder, StringComparison.Ordinal);
        var (code, output, error) = Command.Execute("env", BuildLimit, "-C", DaemonProgram.RepositoryRoot, "MSBUILDDISABLENODEREUSE=1", "bash", "-euc", commands);
        Assert.True(code == 0, output + error);
        return folder;
    }

    // In the folder above the one that the commands make. What the SDK's package needs is taken from where the build of the tests has it, the package itself from where it
    // was just made (by the name that the command gives that source), never one that was unpacked on this machine earlier; nothing else is asked.
    private void LeadToNoRegistry()
    {
        var built = Environment.GetEnvironmentVariable("NUGET_PACKAGES") is { Length: > 0 } named
            ? named
            : Path.Combine(Environment.GetFolderPath(Environment.SpecialFolder.UserProfile), ".nuget", "packages");
        File.WriteAllText(Path.Combine(_above, "nuget.config"), $"""
            <configuration>
              <config><add key="globalPackagesFolder" value="{Path.Combine(_above, "unpacked")}" /></config>
              <fallbackPackageFolders><clear /></fallbackPackageFolders>
              <packageSources><clear /><add key="built" value="{built}" /></packageSources>
              <packageSourceMapping>
                <clear />
                <packageSource key="built"><package pattern="*" /></packageSource>
                <packageSource key="Package source 1"><package pattern="Membership.*" /></packageSource>
              </packageSourceMapping>
            </configuration>
            """);
    }

    [GeneratedRegex("(?ms)^```(?<language>[a-z]*)\n(?<text>.*?)^```$")]
    private static partial Regex Fence();

    [GeneratedRegex(@"/tmp/membership-demo\.\S+/n1\.sock")]
    private static partial Regex DemoSocket();
}
