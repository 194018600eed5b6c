using System.IO.Compression;
using System.Reflection.Metadata;
using System.Xml.Linq;
using Membership.Namespaces;
using Xunit;

namespace Membership.Packages.Tests;

/// <summary>Tests installing and using the NuGet packages as a user would, starting from an empty folder.</summary>
[Trait("Depth", "system")]
public sealed class InstallTests(NuGetPackageFixture packages) : IClassFixture<NuGetPackageFixture>
{
    // The "Embedded Source" kind of the portable PDB format.
    private static readonly Guid EmbeddedSource = new("0E8A571B-6926-466E-B4AD-8AB04611F5FE");

    [Fact]
    public void Package_version_starts_with_the_release_number() =>
        Assert.Equal(Version.Parse(ReleaseNumberTests.Number).ToString(2), Version.Parse(packages.Version).ToString(2));

    [Fact]
    public void Project_with_its_own_grpc_dependency_upgrades_the_client_package_builds_and_runs()
    {
        var program = packages.CreateProject("Beside", """
            using Grpc.Core;
            using Grpc.Net.Client;
            using Membership.Client;

            using GrpcChannel channel = GrpcChannel.ForAddress("http://localhost");
            Status status = new(StatusCode.Aborted, "nothing was called");
            Google.Rpc.Status details = new() { Code = (int)Google.Rpc.Code.Aborted };
            Console.WriteLine($"{channel.State} {new RpcException(status).StatusCode} {details.Code}");

            var missingSocket = Path.Combine(AppContext.BaseDirectory, "none.sock");
            await using var client = MembershipClient.Create(new MembershipClientOptions { Endpoint = "unix://" + missingSocket });
            try
            {
                await client.GetStatusAsync();
            }
            catch (MembershipException failure) when (failure.InnerException is RpcException cause)
            {
                Console.WriteLine($"{failure.Reason} {cause.StatusCode}");
            }
            """);

        packages.RunDotnet(program, "package", "add", "Grpc.Net.Client", "--no-restore");
        packages.RunDotnet(program, "package", "add", "Membership.Client", "--version", NuGetPackageFixture.OldVersion);

        packages.RunDotnet(program, "package", "add", "Membership.Client");

        var added = XDocument.Load(Path.Combine(program, "Beside.csproj"))
            .Descendants("PackageReference")
            .Single(each => each.Attribute("Include")!.Value == "Membership.Client");
        Assert.Equal(packages.Version, added.Attribute("Version")!.Value);
        Assert.Equal("Idle Aborted 10\nUnavailable Unavailable\n", packages.RunDotnet(program, "run", "--no-restore"));
    }

    [Fact]
    public void Testing_and_DistributedLock_packages_work_in_a_new_project()
    {
        var program = packages.CreateProject("Tested", """
            using Membership.Client;
            using Membership.DistributedLock;
            using Membership.Testing;

            await using var cluster = await TestCluster.StartAsync(3);
            cluster.Partition([1], [2, 3]);
            await cluster.SettleAsync();
            Console.WriteLine($"{(await cluster.Client(1).GetQuorumAsync()).Quorate} {(await cluster.Client(2).GetQuorumAsync()).Quorate}");
            using var handle = new MembershipDistributedSynchronizationProvider(cluster.Client(2)).CreateLock("orders").Acquire();
            Console.WriteLine(handle.GetFencingToken() > 0);
            """);

        packages.RunDotnet(program, "package", "add", "Membership.Testing");
        packages.RunDotnet(program, "package", "add", "Membership.DistributedLock");

        Assert.Equal("False True\nTrue\n", packages.RunDotnet(program, "run", "--no-restore"));
    }

    [Theory]
    [InlineData("net8.0")]
    [InlineData("net10.0")]
    public void Client_package_ships_xml_docs_and_symbols_with_embedded_sources_for_each_assembly(string framework)
    {
        using var package = ZipFile.OpenRead(packages.GetPackagePath("Membership.Client"));

        foreach (var (assembly, type) in new[]
        {
            ("Client", "Client.MembershipClient"), ("Grpc", "Grpc.Tls.TlsFiles"), ("Proto", "V1.Role"),
        })
        {
            Assert.NotNull(package.GetEntry($"lib/{framework}/Membership.{assembly}.dll"));
            using var comments = package.GetEntry($"lib/{framework}/Membership.{assembly}.xml")!.Open();
            Assert.Contains(XDocument.Load(comments).Descendants("member"), member =>
                member.Attribute("name")!.Value.StartsWith($"T:Membership.{type}", StringComparison.Ordinal));
            using var symbols = new MemoryStream();
            using (var file = package.GetEntry($"lib/{framework}/Membership.{assembly}.pdb")!.Open()) file.CopyTo(symbols);
            symbols.Position = 0;
            using var provider = MetadataReaderProvider.FromPortablePdbStream(symbols);
            var reader = provider.GetMetadataReader();
            var sources = reader.CustomDebugInformation.Count(
                each => reader.GetGuid(reader.GetCustomDebugInformation(each).Kind) == EmbeddedSource);
            Assert.Equal(reader.Documents.Count, sources);
        }
    }

    [Fact]
    public void Source_link_points_to_the_commit_when_the_repository_has_a_public_url()
    {
        var clone = Path.Combine(packages.Path, "clone");
        ExternalCommand.Run("git", "clone", "--quiet", "--depth", "1", $"file://{ExecutablesUnderTest.RepositoryRoot}", clone);
        ExternalCommand.Run("git", "-C", clone, "remote", "set-url", "origin", "https://github.com/example/membership.git");
        var outputFolder = Directory.CreateDirectory(Path.Combine(clone, "src", "Client", "obj", "Debug", "net10.0")).FullName;

        packages.RunDotnet(clone, "msbuild", "src/Client", "-t:GenerateSourceLinkFile");

        var commit = ExternalCommand.Run("git", "-C", clone, "rev-parse", "HEAD").Trim();
        Assert.Contains(
            $"/example/membership/{commit}/*", File.ReadAllText(Path.Combine(outputFolder, "Membership.Client.sourcelink.json")),
            StringComparison.Ordinal);
    }
}
