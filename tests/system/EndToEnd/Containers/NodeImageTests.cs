using Membership.EndToEnd.Setup;
using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd.Containers;

/// <summary>Builds the container image, and types docs/recipes/in-containers.md with podman in place of docker.</summary>
[Trait("Depth", "system")]
public sealed class NodeImageTests(ITestOutputHelper output)
{
    /// <summary>The lab has no network, so the base image has already downloaded the packages that the build installs.</summary>
    private const string Download = "chroot \"$1\" apt-get install --yes --download-only ca-certificates";

    [LabFact]
    public async Task Node_joins_from_its_container_and_serves_again_after_a_crash_of_its_daemon()
    {
        using var hosts = new ManualHosts(["n1", "n2"], output.WriteLine);
        var lab = hosts.Lab;
        InstallImage(lab);
        var blocks = ManualHosts.ReadCodeBlocks("recipes/in-containers.md");
        Assert.Equal(5, blocks.Count);

        foreach (var block in blocks.Take(2)) await hosts.RunBlockAsync(block);
        await lab.WaitForVotesAsync("n1", 1, 1);   // docker start returns before the daemon listens
        await hosts.RunBlockAsync(blocks[2]);
        var join = Task.Run(() => hosts.RunBlockAsync(blocks[3] with { Text = $"{blocks[3].Text.TrimEnd()} 2>&1 | tee join" }));
        await lab.WaitUntilAsync("n2", "grep 'now start' join");
        await hosts.RunBlockAsync(blocks[4]);
        await join;

        await hosts.AssertManagedAsync("n1", "n2");
        lab.Run("n2", "mbr resource add web-ip ip address=10.0.0.100/24 'only=[n2]' --yes");
        lab.Run("n2", "docker exec membership test -s /etc/ssl/certs/ca-certificates.crt; docker exec membership mbr node list");
        await lab.WaitUntilAsync("n1", "ping -c 1 -W 1 10.0.0.100");

        var daemon = lab.Run("n2", "pgrep -x membershipd").Trim();
        lab.Run("n2", $"kill -KILL {daemon}");

        await lab.WaitUntilAsync("n2", $"pgrep -x membershipd | grep -vx {daemon}");
        await lab.WaitForVotesAsync("n2", 2, 2);
        await lab.WaitUntilAsync("n1", "ping -c 1 -W 1 10.0.0.100");
    }

    private static void InstallImage(DebianLab lab)
    {
        var (code, _, error) = ExternalCommand.Execute(
            "mmdebstrap", TimeSpan.FromMinutes(10), "--variant=apt", "--dpkgopt=force-unsafe-io", "--skip=cleanup/apt,output/dev",
            $"--customize-hook={Download}", "trixie", Path.Join(lab.SharedDirectory, "base.tar"));
        Assert.True(code == 0, error);
        var recipe = lab.Share(Path.Join(ExecutablesUnderTest.RepositoryRoot, "packaging/container/Containerfile"), "Containerfile");
        foreach (var host in lab.Names)
            lab.Run(host, """
                dpkg --purge membership
                ln -s /usr/bin/podman /usr/local/bin/docker
                # Programs that are not native need the runtime.
                sed -i 's,^volumes = .,&"/usr/share/dotnet:/usr/share/dotnet"\,,' /etc/containers/containers.conf
                """);
        lab.Run("n1", $"""
            docker import /lab/base.tar base
            docker build --network host --build-arg BASE=localhost/base --tag membership --file {recipe} /var/local/packages
            docker save --output /lab/image.tar membership
            """);
        lab.Run("n2", "docker load --input /lab/image.tar");
    }
}
