using System.IO.Compression;
using Membership.Manual;
using Membership.Namespaces;
using Xunit;

namespace Membership.Samples.Tests;

/// <summary>A project folder that is set up by running the SDK page's commands verbatim. Only the folder's path is replaced.</summary>
public sealed class WalkthroughProjectFixture : IDisposable
{
    private static readonly TimeSpan BuildTimeout = TimeSpan.FromMinutes(5);

    private readonly string _parentFolder = Directory.CreateTempSubdirectory("walkthrough-").FullName;
    private readonly Lazy<string> _projectFolder;

    public WalkthroughProjectFixture() => _projectFolder = new(Prepare);

    /// <summary>The checkout in which the SDK page's commands run.</summary>
    public string Checkout { get; init; } = ExecutablesUnderTest.RepositoryRoot;

    /// <summary>The project folder. The first use packs the client.</summary>
    public string Folder => _projectFolder.Value;

    /// <summary>Returns the first code block in a language under a heading of a document.</summary>
    public static string ReadProgram(string document, string heading, string language = "csharp") =>
        ReadCodeBlocks(document, heading).First(block => block.Language == language).Text.TrimEnd();

    /// <summary>Returns the shell commands under a heading of a document, which are the code blocks without a language tag.</summary>
    public static string[] ReadCommands(string document, string heading) =>
        [.. ReadCodeBlocks(document, heading).Where(static block => block.Language.Length == 0).Select(static block => block.Text)];

    /// <summary>Writes a program into the folder and starts it.</summary>
    /// <param name="file">The file name within the folder.</param>
    /// <param name="program">The program's source code.</param>
    /// <param name="command">The command that runs the program, as written in the manual.</param>
    /// <param name="socket">The socket of the test's daemon.</param>
    internal SampleProcess Start(string file, string program, string command, string socket)
    {
        File.WriteAllText(Path.Combine(_projectFolder.Value, file), program);
        return SampleProcess.StartCommand($"MBR_SOCKET={socket} {command}", _projectFolder.Value);
    }

    public void Dispose() => Directory.Delete(_parentFolder, recursive: true);

    private static IEnumerable<ManualBlock> ReadCodeBlocks(string document, string heading)
    {
        var text = File.ReadAllText(Path.Combine(ExecutablesUnderTest.RepositoryRoot, document));
        var section = text[text.IndexOf(heading, StringComparison.Ordinal)..];
        var end = section.IndexOf("\n## ", StringComparison.Ordinal);
        return ManualPage.Parse(end < 0 ? section : section[..end]).Where(static block => !block.IsIllustration);
    }

    private string Prepare()
    {
        WriteOfflineNuGetConfig();
        var folder = Path.Combine(_parentFolder, "hello");
        var commands = ReadCommands(WalkthroughTests.SdkPage, WalkthroughTests.GroupExampleHeading)[0]
            .Replace("/tmp/hello", folder, StringComparison.Ordinal);
        var (code, output, error) = ExternalCommand.Execute(
            "env", BuildTimeout, "-C", Checkout, "MSBUILDDISABLENODEREUSE=1", "bash", "-euc", commands);
        Assert.True(code == 0, output + error);
        return folder;
    }

    // Writes a nuget.config into the parent of the project folder, so that no registry is contacted. The SDK package's dependencies come
    // from the test build's package cache.
    // A second source offers an empty client package with a higher version, which the SDK page's source mapping must keep out.
    private void WriteOfflineNuGetConfig()
    {
        var packageCache = Environment.GetEnvironmentVariable("NUGET_PACKAGES") is { Length: > 0 } configuredPath
            ? configuredPath
            : Path.Combine(Environment.GetFolderPath(Environment.SpecialFolder.UserProfile), ".nuget", "packages");
        File.WriteAllText(Path.Combine(_parentFolder, "nuget.config"), $"""
            <configuration>
              <config><add key="globalPackagesFolder" value="{Path.Combine(_parentFolder, "unpacked")}" /></config>
              <fallbackPackageFolders><clear /></fallbackPackageFolders>
              <packageSources>
                <clear />
                <add key="built" value="{packageCache}" />
                <add key="foreign feed" value="{CreateForeignSource()}" />
              </packageSources>
              <packageSourceMapping><clear /></packageSourceMapping>
            </configuration>
            """);
    }

    private string CreateForeignSource()
    {
        var source = Directory.CreateDirectory(Path.Combine(_parentFolder, "foreign")).FullName;
        var version = $"{typeof(WalkthroughProjectFixture).Assembly.GetName().Version?.ToString(2)}.{int.MaxValue}";
        using var package = ZipFile.Open(Path.Combine(source, $"Membership.Client.{version}.nupkg"), ZipArchiveMode.Create);
        using var nuspec = new StreamWriter(package.CreateEntry("Membership.Client.nuspec").Open());
        nuspec.Write($"<package><metadata><id>Membership.Client</id><version>{version}</version></metadata></package>");
        return source;
    }
}
