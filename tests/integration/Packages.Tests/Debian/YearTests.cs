using Membership.Cli.Tests.Docs;
using Xunit;
using Xunit.Abstractions;
using static Membership.Packages.Tests.Debian.DebianSystem;

namespace Membership.Packages.Tests.Debian;

/// <summary>Types docs/operating/maintaining.md on hosts with the real package, while a client uses the service.</summary>
public sealed class YearTests(ITestOutputHelper output)
{
    private const string Fetch = """
        timeout 5 bash -c 'exec 3<>/dev/tcp/10.0.0.100/80 && printf "GET / HTTP/1.0\r\n\r\n" >&3 && grep -q "to nginx" <&3' 2>/dev/null
        """;

    /// <summary>The witness of an earlier release ran as root, and left its state directory so.</summary>
    private const string RestartOnStateOfRoot = """
        systemctl stop membership-witness && cd /var/lib && rm membership-witness && mv private/membership-witness . &&
        chown -R root: membership-witness && ls membership-witness >~/state && systemctl start membership-witness &&
        systemctl reload membership-witness && ls membership-witness/ | diff ~/state - && test $(wc -l <~/state) -gt 1
        """;

    private readonly ILookup<string, DocumentCommand> _page = ReadPage("maintaining.md");

    [Trait("Depth", "system")]
    [DebootstrapFact]
    public async Task Cluster_lives_through_a_year_of_changes_and_reboots()
    {
        var tutorial = ReadPage("first-cluster.md");
        Assert.All(
            _page.SelectMany(static section => section), static command => Assert.DoesNotMatch(@"\b(scp|ssh|sed|edit)\b", command.Text));
        using var system = new DebianSystem(output.WriteLine);
        system.Build(Debian12, Assert.Single(tutorial["Install"]).Text);

        await system.OnFreshHostsAsync(["n1", "n2", "n3", "witness", "spare", "client"], async hosts =>
        {
            await hosts.TypeAsync(
            [
                .. tutorial["1. Create the cluster"], .. tutorial["2. Add two nodes"].Take(2), .. ReadPage("joining.md")["Add a witness"],
                .. tutorial["3. Add a virtual IP"],
            ]);
            StartClient(hosts);
            AssertPrivileges(hosts);
            await LiveAsPairAsync(hosts);
            await LiveAsThreeAsync(hosts);
        });
    }

    private static void StartClient(DebianTestHosts hosts) => hosts.Run(
        "client",
        $"cat >fetch <<'END'\nwhile sleep 0.1; do {Fetch} && echo served || echo failed; done >>requests\nEND\n"
        + "touch requests && systemd-run --same-dir bash fetch");

    private static void AssertPrivileges(DebianTestHosts hosts)
    {
        const string Show = "grep -E '^(Uid|CapBnd|CapEff):' /proc/$(pgrep -x membershipd)/status";
        Assert.Matches(@"^Uid:\s+[1-9].*\nCapEff:\s+0+\nCapBnd:\s+0+\n$", hosts.Run("witness", Show));
        Assert.Matches(@"CapBnd:\s+0+806404\n", hosts.Run("n1", Show));
    }

    private async Task LiveAsPairAsync(DebianTestHosts hosts)
    {
        await TypeAsync(hosts, "Hand a service to the cluster");
        await TypeUnnoticedAsync(hosts, "Add a service with a password");
        await TypeUnnoticedAsync(hosts, "Change a setting");
        await RebootInTurnAsync(hosts, "n1", "n2");
        hosts.Run(
            "n1",
            "mbr resource move report n1 && mbr resource clear report && test $(stat -c %a /etc/membership/report.secret) = 600 && "
            + "grep -Fq \"PGPASSWORD=$(cat /etc/membership/report.secret)\" /proc/$(pgrep -nf '^/usr/bin/sleep infinity')/environ");

        var key = hosts.Run("n1", "grep ' active ' /etc/membership/web.key");
        await TypeUnnoticedAsync(hosts, "Rotate the cluster key");
        Assert.NotEqual(key, hosts.Run("n1", "grep ' active ' /etc/membership/web.key"));
        hosts.Run("witness", RestartOnStateOfRoot);

        // The witness now trusts only the new key, so the version before its second invitation would lose its votes.
        await hosts.TypeAsync(ReadPage("joining.md")["Add a witness"]);
        hosts.Run("n1", "! mbr config rollback --yes 2>refusal && grep 'does not accept these credentials' refusal");
        await RebootInTurnAsync(hosts, "witness", "n1", "n2");

        hosts.PowerOff("n2");
        hosts.Run("n1", "until mbr quorum status | grep '2 of 3 votes'; do sleep 0.2; done");
        WaitUntilServed(hosts);
        await TypeUnnoticedAsync(hosts, "Replace a lost node");
        await RebootInTurnAsync(hosts, "n1", "spare");
    }

    private async Task LiveAsThreeAsync(DebianTestHosts hosts)
    {
        await TypeUnnoticedAsync(hosts, "Grow to three nodes");
        await TypeUnnoticedAsync(hosts, "Drop the witness");
        hosts.Run("witness", "! pgrep membershipd && ! ls /etc/membership/*.pem");
        await TypeUnnoticedAsync(hosts, "Undo a bad change");
        await RebootInTurnAsync(hosts, "n1", "spare", "n3");

        string[] nodes = ["n1", "spare", "n3"];
        foreach (var node in nodes) hosts.PowerOff(node);
        await Task.WhenAll(nodes.Select(hosts.BootAsync));
        WaitUntilHealthy(hosts, "n1");

        await TypeAsync(hosts, "Retire a node");
        hosts.Run("n3", "! pgrep membershipd && test \"$(ls -A /etc/membership)\" = membership.yaml.left");
        hosts.Run("n1", "mbr quorum status | grep '2 of 2 votes'");
    }

    private async Task TypeAsync(DebianTestHosts hosts, string section)
    {
        Assert.NotEmpty(_page[section]);
        await hosts.TypeAsync(_page[section]);
        WaitUntilServed(hosts);
    }

    /// <summary>Types a section that moves no address, so that not one request may fail.</summary>
    private async Task TypeUnnoticedAsync(DebianTestHosts hosts, string section)
    {
        Assert.NotEmpty(_page[section]);
        await hosts.TypeAsync(_page[section]);
        Assert.Equal("served\n", hosts.Run("client", "until test -s requests; do sleep 0.1; done; sort -u requests"));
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

    private static void WaitUntilHealthy(DebianTestHosts hosts, string node)
    {
        hosts.Run(node, "timeout 120 sh -c 'until mbr check problems >/dev/null; do sleep 0.3; done' || { mbr status; false; }");
        WaitUntilServed(hosts);
    }

    /// <summary>Waits for a run of successful requests, and then forgets all earlier ones.</summary>
    private static void WaitUntilServed(DebianTestHosts hosts) =>
        hosts.Run("client", ": >requests; until [ $(tail -n 5 requests | grep -c served) = 5 ]; do sleep 0.1; done; : >requests");
}
