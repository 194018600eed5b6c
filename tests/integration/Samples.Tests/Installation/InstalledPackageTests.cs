using Membership.Namespaces;
using Xunit;

namespace Membership.Samples.Tests.Installation;

/// <summary>Runs the manual's lock examples with packages that are installed outside the checkout.</summary>
[Trait("Depth", "system")]
[Collection(nameof(Installation))]
public sealed class InstalledPackageTests : IDisposable
{
    private const string PythonPage = "docs/reference/python.md";

    private static readonly string Root = Path.TrimEndingDirectorySeparator(ExecutablesUnderTest.RepositoryRoot);

    private readonly DevelopmentHost _host = new();

    public void Dispose() => _host.Dispose();

    [Fact]
    public async Task Lock_examples_work_with_packages_built_in_the_checkout()
    {
        _host.Run($"{SampleProcess.Python} -m pip wheel --no-build-isolation --no-deps '{Root}/clients/python'");

        await RunLockExamplesAsync(Root, Assert.Single(Directory.GetFiles(_host.Folder, "*.whl")));
    }

    [Fact]
    public async Task Lock_examples_work_with_packages_from_a_git_url()
    {
        // The checkout may be shallow, and git 2.39 fetches without end when pip makes a partial clone of a shallow repository.
        var url = $"file://{_host.Folder}/origin";
        _host.Run($"""
            git -C '{Root}' archive --prefix origin/ HEAD | tar -x
            git -C origin init --quiet
            git -C origin add --all
            git -C origin -c user.name=test -c user.email=test@localhost commit --quiet --message snapshot
            git clone --quiet '{url}' clone
            """);

        await RunLockExamplesAsync(Path.Combine(_host.Folder, "clone"), $"git+{url}#subdirectory=clients/python");
    }

    [Fact]
    public async Task Self_contained_net8_program_works_locally_and_over_tls_with_a_mounted_secret()
    {
        const string Expected = "^mine, with token [0-9]+\nruntime 8$";
        await PublishForNet8Async();
        using var daemon = await _host.StartDaemonAsync();
        await using var cluster = new LoopbackCluster(1, "api: { tcp: \"{api}\", roles: { app: [\"cert:program\"] } }\n");
        cluster.CreateCertificates();
        await cluster.StartAllAsync();
        var files = cluster.IssueClientCertificate("program");

        Assert.Matches(Expected, _host.Run("echo | out/orders"));
        // A Kubernetes Secret is a symbolic link to a file with mode 0644 on a read-only mount.
        Assert.Matches(Expected, _host.Run($"""
            install -D -m 0644 '{files.Key}' secret/..data/tls.key
            ln -s ..data/tls.key secret
            export MBR_SOCKET={cluster.GetRemoteApiUri(1)} MBR_TLS_CA='{files.Authorities}' MBR_TLS_CERT='{files.Certificate}'
            echo | MBR_TLS_KEY=secret/tls.key unshare --mount sh -ec 'mount -o bind,ro secret secret; out/orders'
            """));
    }

    // The runtime and the dependencies come from the NuGet sources that are configured on this host.
    private async Task PublishForNet8Async()
    {
        var project = Directory.CreateDirectory(Path.Combine(_host.Folder, "orders")).FullName;
        var example = ReadCSharpExample().Split('\n').Where(static line => !line.StartsWith("#:", StringComparison.Ordinal));
        await File.WriteAllLinesAsync(
            Path.Combine(project, "Program.cs"), [.. example, "Console.WriteLine($\"runtime {Environment.Version.Major}\");"]);
        await File.WriteAllTextAsync(Path.Combine(project, "orders.csproj"), """
            <Project Sdk="Microsoft.NET.Sdk">
              <PropertyGroup>
                <OutputType>Exe</OutputType>
                <TargetFramework>net8.0</TargetFramework>
                <ImplicitUsings>enable</ImplicitUsings>
                <NuGetAudit>false</NuGetAudit>
              </PropertyGroup>
              <ItemGroup><PackageReference Include="Membership.Client" Version="*" /></ItemGroup>
            </Project>
            """);
        _host.Run($"""
            dotnet pack '{Root}/src/Client' -o packages
            '{Root}/scripts/nuget-config.sh' packages
            NUGET_PACKAGES=$PWD/unpacked dotnet publish orders --self-contained --use-current-runtime -o out
            """);
    }

    private async Task RunLockExamplesAsync(string checkout, string pythonPackage)
    {
        using var project = new WalkthroughProjectFixture { Checkout = checkout };
        var commands = WalkthroughProjectFixture.ReadCommands(WalkthroughTests.SdkPage, WalkthroughTests.LockExampleHeading);
        var (runCSharp, runShell) = (commands[0], commands[1]);
        var installPython = Assert.Single(WalkthroughProjectFixture.ReadCommands(PythonPage, "## Installing"));
        var runPython = Assert.Single(WalkthroughProjectFixture.ReadCommands(PythonPage, "## Locks"));
        await File.WriteAllTextAsync(Path.Combine(project.Folder, "orders.cs"), ReadCSharpExample());
        await File.WriteAllTextAsync(
            Path.Combine(project.Folder, "orders.py"), WalkthroughProjectFixture.ReadProgram(PythonPage, "## Locks", "python"));
        _host.Run(installPython
            .Replace("/tmp/hello", project.Folder, StringComparison.Ordinal)
            .Replace("./clients/python", $"'{pythonPackage}'", StringComparison.Ordinal));
        _host.Run($"cd '{project.Folder}'; ln -s '{ExecutablesUnderTest.CliPath}' mbr");
        using var daemon = await _host.StartDaemonAsync();

        await using var csharp = Start(runCSharp);
        var first = await ReadTokenAsync(csharp);
        await using var python = Start(runPython);
        await _host.WaitForLockWaitersAsync("orders", 1);
        await using var shell = Start(runShell);
        await _host.WaitForLockWaitersAsync("orders", 2);
        Assert.DoesNotContain(python.Lines, HasToken);
        await csharp.WriteLineAsync("");
        var second = await ReadTokenAsync(python);
        Assert.DoesNotContain(shell.Lines, HasToken);
        await python.WriteLineAsync("");
        var third = await ReadTokenAsync(shell);

        Assert.True(first < second && second < third, $"{first}, {second}, {third}");

        SampleProcess Start(string command) => _host.Start($"cd '{project.Folder}'; {command}");
    }

    private static string ReadCSharpExample() =>
        WalkthroughProjectFixture.ReadProgram(WalkthroughTests.SdkPage, WalkthroughTests.LockExampleHeading);

    private static bool HasToken(string line) => WalkthroughTests.ParseFencingToken(line) > 0;

    private static async Task<ulong> ReadTokenAsync(SampleProcess program)
    {
        await program.WaitForLineAsync("its token", HasToken);
        return program.Lines.Max(WalkthroughTests.ParseFencingToken);
    }
}
