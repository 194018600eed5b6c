using Membership.Manual;
using Xunit;
using Xunit.Abstractions;
using static Membership.Packages.Tests.Debian.DebianSystem;
using static Membership.Packages.Tests.Debian.WebClient;

namespace Membership.Packages.Tests.Debian;

/// <summary>Types the manual's changes on a pair with a witness, with reboots in between, while a client uses the service.</summary>
[Collection(nameof(DebianSystem))]
public sealed class YearTests(ITestOutputHelper output)
{
    /// <summary>The witness of an earlier release ran as root, and left its state directory so.</summary>
    private const string RestartOnStateOfRoot = """
        systemctl stop membership-witness && cd /var/lib && rm membership-witness && mv private/membership-witness . &&
        chown -R root: membership-witness && ls membership-witness >~/state && systemctl start membership-witness &&
        systemctl reload membership-witness && ls membership-witness/ | diff ~/state - && test $(wc -l <~/state) -gt 1
        """;

    private readonly ILookup<string, ManualCommand> _page = ReadPage("guide/changing.md");

    [Trait("Depth", "system")]
    [DebootstrapFact]
    public async Task Cluster_lives_through_a_year_of_changes_and_reboots()
    {
        var tutorial = ReadPage("guide/first-cluster.md");
        using var system = new DebianSystem(output.WriteLine);
        system.Build(Debian13, Assert.Single(tutorial["Install"]).Text);

        await system.OnFreshHostsAsync(["n1", "n2", "n3", "witness", "spare", "client"], async hosts =>
        {
            await hosts.TypeAsync(
            [
                .. tutorial["1. Create the cluster"], .. tutorial["2. Add two nodes"].Take(2), .. _page["Add a witness"],
                .. tutorial["3. Add a virtual IP"],
            ]);
            StartClient(hosts);
            AssertPrivileges(hosts);
            await LiveAsPairAsync(hosts);
            await LiveAsThreeAsync(hosts);
        });
    }

    private static void AssertPrivileges(DebianTestHosts hosts)
    {
        const string Show = "grep -E '^(Uid|CapBnd|CapEff):' /proc/$(pgrep -x membershipd)/status";
        Assert.Matches(@"^Uid:\s+[1-9].*\nCapEff:\s+0+\nCapBnd:\s+0+\n$", hosts.Run("witness", Show));
        Assert.Matches(@"CapBnd:\s+0+806404\n", hosts.Run("n1", Show));
    }

    private async Task LiveAsPairAsync(DebianTestHosts hosts)
    {
        await TypeAsync(
            hosts,
            ReadPage("guide/services.md")["Configure a virtual IP and a service"]
                .Select(static command => command with { Machines = [.. command.Machines.Except(["n3"])] }));
        await TypeAsync(hosts, ReadPage("guide/services.md")["Add a check"].Take(1));
        await TypeUnnoticedAsync(hosts, _page["Change the configuration"]);
        await TypeUnnoticedAsync(hosts, _page["Secrets"]);
        await RebootInTurnAsync(hosts, "n1", "n2");
        hosts.Run(
            "n1",
            "mbr resource move report n1 && mbr resource clear report && test $(stat -c %a /etc/membership/report.secret) = 600 && "
            + "grep -Fq \"PGPASSWORD=$(cat /etc/membership/report.secret)\" /proc/$(pgrep -nf '^/usr/bin/sleep infinity')/environ");

        var key = hosts.Run("n1", "grep ' active ' /etc/membership/web.key");
        await TypeUnnoticedAsync(hosts, _page["Rotate the key"]);
        Assert.NotEqual(key, hosts.Run("n1", "grep ' active ' /etc/membership/web.key"));
        hosts.Run("witness", RestartOnStateOfRoot);

        // The witness now trusts only the new key, so a rollback keeps that one, and a file with the old one is refused.
        hosts.Run("n1", "! mbr config rollback --yes 2>refusal && grep 'has the same file' refusal");
        hosts.Run(
            "n1",
            "sed 's/key_id: 2/key_id: 1/' /etc/membership/membership.yaml >old.yaml && ! mbr config apply old.yaml --yes 2>refusal && "
            + "grep 'does not accept these credentials' refusal");
        await hosts.TypeAsync(_page["Add a witness"]);
        await RebootInTurnAsync(hosts, "witness", "n1", "n2");

        hosts.PowerOff("n2");
        hosts.Run("n1", "until mbr quorum status | grep '2 of 3 votes'; do sleep 0.2; done");
        WaitUntilServed(hosts);
        await TypeUnnoticedAsync(hosts, ReadPage("recipes/backup.md")["Replace a lost node"]);
        await RebootInTurnAsync(hosts, "n1", "spare");
    }

    private async Task LiveAsThreeAsync(DebianTestHosts hosts)
    {
        await TypeUnnoticedAsync(hosts, _page["Replace the witness with a third node"]);
        hosts.Run("witness", "! pgrep membershipd && ! ls /etc/membership/*.pem");
        await TypeUnnoticedAsync(hosts, _page["Versions and rollback"]);
        await RebootInTurnAsync(hosts, "n1", "spare", "n3");

        await hosts.PowerCycleAsync("n1", "spare", "n3");
        WaitUntilHealthy(hosts, "n1");

        await TypeAsync(hosts, _page["Remove a node"].Select(static command => command with { Machines = ["n3"] }));
        hosts.Run("n3", "! pgrep membershipd && test \"$(ls -A /etc/membership)\" = membership.yaml.left");
        hosts.Run("n1", "mbr quorum status | grep '2 of 2 votes'");
    }

    private static async Task TypeAsync(DebianTestHosts hosts, IEnumerable<ManualCommand> section)
    {
        await TypeWithoutEditingAsync(hosts, [.. section]);
        WaitUntilServed(hosts);
    }

    /// <summary>Types a section that moves no address, so that not one request may fail.</summary>
    private static async Task TypeUnnoticedAsync(DebianTestHosts hosts, IEnumerable<ManualCommand> section)
    {
        await TypeWithoutEditingAsync(hosts, [.. section]);
        AssertNoRequestFailed(hosts);
    }

    private static Task TypeWithoutEditingAsync(DebianTestHosts hosts, ManualCommand[] commands)
    {
        Assert.NotEmpty(commands);
        Assert.All(commands, static command => Assert.DoesNotMatch(@"\b(scp|ssh|sed|edit)\b", command.Text));
        return hosts.TypeAsync(commands);
    }

    private static async Task RebootInTurnAsync(DebianTestHosts hosts, params string[] names)
    {
        foreach (var name in names)
        {
            hosts.Run(name, "systemctl stop membershipd membership-witness");
            hosts.PowerOff(name);
            WaitUntilServed(hosts);
            await hosts.BootAsync(name);
            WaitUntilHealthy(hosts, name == "witness" ? "n1" : name);
        }
    }
}
