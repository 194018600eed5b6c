using System.Text.RegularExpressions;
using Membership.Namespaces;
using Xunit;

namespace Membership.Samples.Tests;

/// <summary>A project folder that is set up by running the README's commands verbatim. Only the folder's path is replaced.</summary>
public sealed partial class ReadmeProjectFixture : IDisposable
{
    private static readonly TimeSpan BuildTimeout = TimeSpan.FromMinutes(5);

    private readonly string _parentFolder = Directory.CreateTempSubdirectory("readme-").FullName;
    private readonly Lazy<string> _projectFolder;

    public ReadmeProjectFixture() => _projectFolder = new(Prepare);

    /// <summary>Returns the first C# code block under a heading of a document.</summary>
    public static string ReadProgram(string document, string heading) =>
        ReadCodeBlocks(document, heading).First(static block => block.Language == "csharp").Text.TrimEnd();

    /// <summary>Returns the shell commands under a heading of a document, which are the code blocks without a language tag.</summary>
    public static string[] ReadCommands(string document, string heading) =>
        [.. ReadCodeBlocks(document, heading).Where(static block => block.Language.Length == 0).Select(static block => block.Text)];

    /// <summary>Writes a program into the folder and starts it.</summary>
    /// <param name="file">The file name within the folder.</param>
    /// <param name="program">The program's source code.</param>
    /// <param name="command">The command that runs the program, as written in the README.</param>
    /// <param name="socket">The socket of the test's daemon, which replaces the demo socket in the command.</param>
    internal SampleProcess Start(string file, string program, string command, string socket)
    {
        Assert.Matches(DemoSocketRegex(), command);
        File.WriteAllText(Path.Combine(_projectFolder.Value, file), program);
        return SampleProcess.StartCommand(DemoSocketRegex().Replace(command, socket), _projectFolder.Value);
    }

    public void Dispose() => Directory.Delete(_parentFolder, recursive: true);

    private static IEnumerable<(string Language, string Text)> ReadCodeBlocks(string document, string heading)
    {
        var text = File.ReadAllText(Path.Combine(ExecutablesUnderTest.RepositoryRoot, document));
        var section = text[text.IndexOf(heading, StringComparison.Ordinal)..];
        var end = section.IndexOf("\n## ", StringComparison.Ordinal);
        return CodeFenceRegex()
            .Matches(end < 0 ? section : section[..end])
            .Select(static block => (block.Groups["language"].Value, block.Groups["text"].Value));
    }

    private string Prepare()
    {
        WriteOfflineNuGetConfig();
        var folder = Path.Combine(_parentFolder, "hello");
        var commands = ReadCommands("README.md", ReadmeTests.GroupExampleHeading)[0]
            .Replace("/tmp/hello", folder, StringComparison.Ordinal);
        var (code, output, error) = ExternalCommand.Execute(
            "env", BuildTimeout, "-C", ExecutablesUnderTest.RepositoryRoot, "MSBUILDDISABLENODEREUSE=1", "bash", "-euc", commands);
        Assert.True(code == 0, output + error);
        return folder;
    }

    // Writes a nuget.config into the parent of the project folder, so that no registry is contacted. The SDK package's dependencies come
    // from the test build's package cache.
    // The SDK package itself comes from the freshly built source (under the name that the README's command gives it), never from a copy
    // unpacked earlier on this host.
    private void WriteOfflineNuGetConfig()
    {
        var packageCache = Environment.GetEnvironmentVariable("NUGET_PACKAGES") is { Length: > 0 } configuredPath
            ? configuredPath
            : Path.Combine(Environment.GetFolderPath(Environment.SpecialFolder.UserProfile), ".nuget", "packages");
        File.WriteAllText(Path.Combine(_parentFolder, "nuget.config"), $"""
            <configuration>
              <config><add key="globalPackagesFolder" value="{Path.Combine(_parentFolder, "unpacked")}" /></config>
              <fallbackPackageFolders><clear /></fallbackPackageFolders>
              <packageSources><clear /><add key="built" value="{packageCache}" /></packageSources>
              <packageSourceMapping>
                <clear />
                <packageSource key="built"><package pattern="*" /></packageSource>
                <packageSource key="Package source 1"><package pattern="Membership.*" /></packageSource>
              </packageSourceMapping>
            </configuration>
            """);
    }

    [GeneratedRegex("(?ms)^```(?<language>[a-z]*)\n(?<text>.*?)^```$")]
    private static partial Regex CodeFenceRegex();

    [GeneratedRegex(@"/tmp/membership-demo\.\S+/n1\.sock")]
    private static partial Regex DemoSocketRegex();
}
