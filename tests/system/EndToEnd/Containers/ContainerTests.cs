using System.Text.RegularExpressions;
using Membership.Manual;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd.Containers;

/// <summary>Runs docs/recipes/containers.md as written, with Debian's podman and systemd-nspawn, and then injects faults.</summary>
[Trait("Depth", "system")]
public sealed partial class ContainerTests(ITestOutputHelper output)
{
    private const string Page = "recipes/containers.md";
    private const string Server = "pgrep -x httpd";
    private const string Keeper = "systemctl show --value --property MainPID membership-keeper";

    private static readonly string[] Nodes = ["n1", "n2", "n3"];

    [LabFact]
    public async Task Podman_container_works_as_documented_and_survives_faults()
    {
        using var hosts = await CreateHostsAsync();
        foreach (var block in ManualHosts.ReadCodeBlocks(Page)) await hosts.RunBlockAsync(block);
        await hosts.RunAsync("n1", $"if {Server}; then exit 1; fi; test -z \"$(podman ps --all --quiet)\"");
        await hosts.RunAsync("n3", "podman rmi localhost/wiki");

        await AssertKeeperRestartKeepsTheServerAsync(hosts, "n2");
        await hosts.RunAsync("n2", "mbr resource hold wiki; podman restart --time 0 wiki");
        await hosts.RunAsync("n2", "mbr resource show wiki | grep running; busybox wget -qO- http://10.0.0.2/", isRepeated: true);
        await hosts.RunAsync("n2", $"server=$({Server} -o); mbr resource release wiki; test $server = $({Server} -o)");
        await AssertKilledServerIsRestartedAsync(hosts, "n2", "container wiki exited with code 137");
        await AssertLeaseExpiryEndsTheServiceAsync(hosts, "n2", successor: "n1");

        hosts.Lab.PlugCable("n2");
        await MoveToAsync(hosts, "n2");
        hosts.Lab.PowerOff("n2");
        await WaitForPageAsync(hosts, "n1");
        hosts.Lab.PowerOn("n2");
        await MoveToAsync(hosts, "n2");
        await hosts.RunAsync("n2", $"{ManualHosts.Log} | grep 'removing the leftover container wiki'");
        await hosts.RunAsync("n1", "mbr resource show wiki --json | grep image-missing", isRepeated: true);
    }

    [LabFact]
    public async Task Nspawn_container_works_as_documented_and_survives_faults()
    {
        using var hosts = await CreateHostsAsync();
        var resource = $"{ManualPage.ReadUnlabelled(Page, "yaml")[0]}    prefer: [n1, n2, n3]\n";
        foreach (var block in ManualHosts.ReadCodeBlocks(Page))
            await hosts.RunBlockAsync(block with
            {
                Text = PodmanResource().Replace(block.Text, resource).Replace("podman ps | grep wiki", Server, StringComparison.Ordinal),
            });
        await hosts.RunAsync("n1", $"if {Server} || pgrep -x systemd-nspawn; then exit 1; fi");

        await AssertKeeperRestartKeepsTheServerAsync(hosts, "n2");
        await AssertKilledServerIsRestartedAsync(hosts, "n2", "systemd-nspawn exited");
        await hosts.RunAsync(
            "n1", "systemd-run -p Delegate=yes systemd-nspawn --register=no --keep-unit -D /var/lib/machines/wiki /usr/bin/sleep 1000");
        await hosts.RunAsync("n1", $"pgrep -x sleep; kill -9 $({Keeper})", isRepeated: true);   // A new keeper scans at once.
        await hosts.RunAsync("n3", "(mbr status --json || true) | grep resource-beside", isRepeated: true);
        await hosts.RunAsync("n1", "kill -9 $(pgrep -x systemd-nspawn) $(pgrep -x sleep)");   // This leaves a mount behind.
        await AssertLeaseExpiryEndsTheServiceAsync(hosts, "n2", successor: "n1");
        Assert.DoesNotContain("exists already", await hosts.RunAsync("n1", ManualHosts.Log), StringComparison.Ordinal);
    }

    [LabFact]
    public async Task Copies_of_a_clone_run_under_its_name_and_stop_on_the_signal_that_their_init_process_expects()
    {
        const string Clones = """
            resources:
              - name: worker
                type: container
                image: localhost/wiki
                command: [/usr/bin/sh, /sbin/init]
                arguments: [--stop-signal=37]
                volumes: ["/srv/wiki:/data"]
                network: none
                copies: [n1, n2]
              - { name: my_box, type: container, runtime: nspawn, image: /var/lib/machines/wiki, volumes: ["/srv/wiki:/data"],
                  network: none, environment: { MEMBERSHIP_RESOURCE: box }, copies: [n1, n2] }

            """;
        // 37 is SIGRTMIN+3, on which systemd halts.
        const string Init = """
            #!/usr/bin/sh
            trap 'echo halted >>/data/$MEMBERSHIP_RESOURCE; exit' 37
            echo "$MEMBERSHIP_NODE $(ls /sys/class/net)" >/data/$MEMBERSHIP_RESOURCE
            sleep 1000 & wait

            """;
        using var hosts = await CreateHostsAsync();
        foreach (var node in Nodes)
        {
            hosts.Lab.WriteFile(node, "/var/lib/machines/wiki/sbin/init", Init);
            hosts.Lab.WriteFile(node, "/var/lib/machines/wiki/etc/os-release", "ID=test\n");
        }

        foreach (var block in ManualHosts.ReadCodeBlocks(Page).TakeWhile(static block => !block.IsRepeated))
            await hosts.RunBlockAsync(block.File is null ? block : block with { Text = Clones });
        foreach (var node in Nodes[..2])
            await hosts.RunAsync(node, $"grep -x '{node} lo' /srv/wiki/box; grep -x '{node} lo' /srv/wiki/worker@{node}", isRepeated: true);
        Assert.Equal("worker\n", await hosts.RunAsync("n2", "podman ps --format '{{.Names}}'"));
        await hosts.RunAsync("n3", "mbr status", isRepeated: true);

        await hosts.RunAsync("n3", "mbr resource stop worker; mbr resource stop my_box");

        foreach (var node in Nodes[..2])
            await hosts.RunAsync(
                node, $"grep halted /srv/wiki/box; grep halted /srv/wiki/worker@{node}; if pgrep -x sleep; then exit 1; fi");
    }

    [LabFact]
    public async Task Stop_leaves_the_DNS_server_that_podman_has_started_for_all_containers()
    {
        const string Resource = """
            resources:
              - { name: first, type: container, image: localhost/wiki, command: [/usr/bin/sleep, "999"], network: back,
                  stop_timeout: 1s, only: [n1] }

            """;
        using var hosts = await CreateHostsAsync();
        await hosts.RunAsync("n1", "podman network create back");
        foreach (var block in ManualHosts.ReadCodeBlocks(Page).TakeWhile(static block => !block.IsRepeated))
            await hosts.RunBlockAsync(block.File is null ? block : block with { Text = Resource });
        await hosts.RunAsync("n1", "mbr resource show first | grep running && pgrep -x aardvark-dns", isRepeated: true);
        await hosts.RunAsync("n1", "podman run --detach --name other --network back localhost/wiki /usr/bin/sleep 999");

        await hosts.RunAsync("n1", "mbr resource stop first");

        await hosts.RunAsync("n1", "podman exec other /usr/bin/nslookup -type=a other.dns.podman");
    }

    [LabFact]
    public async Task Foreign_container_and_declared_volumes_keep_their_data_and_no_command_line_has_the_environment()
    {
        const string Script = "echo $WORD >>/db/starts; exec sleep 999";
        const string Run = "--name db --network none localhost/db /usr/bin/sh -c";
        const string Add = $$"""
            mbr resource add db container image=localhost/db network=none stop_timeout=1s 'command=[/usr/bin/sh, -c, "{{Script}}"]' \
                'environment.WORD=${secret_file:db.secret}' --yes
            """;
        using var hosts = new ManualHosts(["n1"], output.WriteLine);
        await hosts.RunAsync("n1", $"""
            mbr cluster init web --address 10.0.0.1
            (umask 077; echo Kq7Zebra >/etc/membership/db.secret)
            mkdir -p /srv/db/usr/bin; cd /srv/db; cp /usr/bin/busybox usr/bin/; chroot . /usr/bin/busybox --install -s /usr/bin
            tar -c . | podman import --quiet --change VOLUME=/db - localhost/db
            podman run {Run} 'echo precious >/file; echo foreign >/db/starts'
            tar -c . | podman import --quiet - localhost/plain
            """);

        // A declared volume can still come with a later image.
        Assert.Contains("declares the volume /db", await hosts.RunAsync("n1", $"! {Add} 2>&1"), StringComparison.Ordinal);
        await hosts.RunAsync("n1", "mbr node standby n1");
        await hosts.RunAsync("n1", $"{Add.Replace("localhost/db", "localhost/plain", StringComparison.Ordinal)} --wait 0");
        await hosts.RunAsync("n1", "mbr resource set db image=localhost/db --yes --wait 0 && mbr node online n1", isRepeated: true);
        await RestartAsync("Kq7Zebra Kq7Zebra");
        await hosts.RunAsync("n1", """
            podman cp $(podman ps --all --quiet --filter name=db-replaced-):/file - | grep -a precious
            if podman inspect --format '{{.Config.CreateCommand}}' db | grep Kq7; then exit 1; fi
            if runuser -u nobody -- grep -rs Kq7Zebra /var/lib/containers /run/containers /run/libpod | grep .; then exit 1; fi
            """);

        // One container as an earlier release has created it, with an anonymous volume, and one of an operator.
        foreach (var (options, left) in ((string, int)[])[("--label membership.resource=db", 2), ("--restart always", 3)])
        {
            await hosts.RunAsync("n1", $"""
                mbr resource hold db; podman rm --force --time 0 db
                podman run --detach --env WORD=adopted {options} {Run} '{Script}'
                """);
            await hosts.RunAsync("n1", "podman exec db /usr/bin/cat /db/starts; mbr resource show db | grep running", isRepeated: true);
            await hosts.RunAsync("n1", "mbr resource release db");
            await RestartAsync("adopted Kq7Zebra");
            await hosts.RunAsync("n1", $"test $(podman ps --all --quiet | wc -l) = {left}; test $(podman ps --quiet | wc -l) = 1");
            await hosts.RunAsync("n1", "test -z \"$(podman ps --all --quiet --filter restart-policy=always)\"");
        }

        async Task RestartAsync(string starts)
        {
            await hosts.RunAsync("n1", "podman exec db /usr/bin/test -s /db/starts", isRepeated: true);
            await hosts.RunAsync("n1", "mbr resource stop db; mbr resource start db");
            await hosts.RunAsync("n1", $"test \"$(podman exec db /usr/bin/cat /db/starts | xargs)\" = '{starts}'", isRepeated: true);
        }
    }

    private async Task<ManualHosts> CreateHostsAsync()
    {
        var hosts = new ManualHosts(Nodes, output.WriteLine);
        await hosts.CreateClusterAsync(Nodes);
        return hosts;
    }

    private static async Task AssertKeeperRestartKeepsTheServerAsync(ManualHosts hosts, string node)
    {
        var (server, keeper) = (await hosts.RunAsync(node, $"{Server} -o"), (await hosts.RunAsync(node, Keeper)).Trim());

        await hosts.RunAsync(node, $"kill -9 {keeper}");

        await hosts.RunAsync(node, $"{ManualHosts.Log} | grep 'resources held: .*wiki'", isRepeated: true);
        await hosts.RunAsync(node, "busybox wget -qO- http://10.0.0.100/missing || true");
        await hosts.RunAsync(node, "grep response:404 /run/membership-keeper/log/wiki.log", isRepeated: true);
        Assert.Equal(server, await hosts.RunAsync(node, $"{Server} -o"));
    }

    private static async Task AssertKilledServerIsRestartedAsync(ManualHosts hosts, string node, string reason)
    {
        await hosts.RunAsync(node, $"kill -9 $({Server} -o)");

        await hosts.RunAsync(node, $"{ManualHosts.Log} | grep '{reason}'", isRepeated: true);
        await WaitForPageAsync(hosts, node);
    }

    private static async Task AssertLeaseExpiryEndsTheServiceAsync(ManualHosts hosts, string node, string successor)
    {
        hosts.Lab.PullCable(node);

        await WaitForPageAsync(hosts, successor);

        // The server is frozen for the grace if it can be, and is killed after that.
        await hosts.RunAsync(node, "if timeout 2 busybox wget -qO- http://127.0.0.1/; then exit 1; fi");
        await hosts.RunAsync(node, $"if {Server}; then exit 1; fi", isRepeated: true);
    }

    /// <summary>Moves the container to a node that is rejoining the cluster.</summary>
    private static async Task MoveToAsync(ManualHosts hosts, string node)
    {
        await hosts.RunAsync("n3", $"mbr resource move wiki {node}", isRepeated: true);
        await WaitForPageAsync(hosts, node);
    }

    private static Task<string> WaitForPageAsync(ManualHosts hosts, string node) =>
        hosts.RunAsync("n3", $"timeout 2 busybox wget -qO- http://10.0.0.100/ | grep 'wiki on {node}'", isRepeated: true);

    [GeneratedRegex("  - name: wiki\n(    .*\n)+")]
    private static partial Regex PodmanResource();
}
