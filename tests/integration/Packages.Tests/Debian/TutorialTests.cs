using System.Text.Json.Nodes;
using Membership.Manual;
using Xunit;
using Xunit.Abstractions;
using static Membership.Packages.Tests.Debian.DebianSystem;
using static Membership.Packages.Tests.Debian.WebClient;

namespace Membership.Packages.Tests.Debian;

/// <summary>Types the tutorial pages on one cluster with the real package, in the order in which first-cluster.md lists them.</summary>
[Collection(nameof(DebianSystem))]
public sealed class TutorialTests(ITestOutputHelper output)
{
    private static readonly string[] Nodes = ["n1", "n2", "n3"];

    /// <summary>The sections that need a pair. <see cref="YearTests"/> types them.</summary>
    private static readonly string[] PairSections = ["Add a witness", "Replace the witness with a third node"];

    private readonly ILookup<string, ManualCommand> _firstCluster = ReadPage("guide/first-cluster.md");
    private readonly ILookup<string, ManualCommand> _backup = ReadPage("recipes/backup.md");
    private readonly List<string> _typedRecoveries = [];

    [Trait("Depth", "system")]
    [DebootstrapFact]
    public async Task Tutorial_pages_work_in_sequence_and_the_cluster_serves_again_after_a_reboot()
    {
        using var system = new DebianSystem(output.WriteLine);
        system.Build(Debian13, Assert.Single(_firstCluster["Install"]).Text);

        await system.OnFreshHostsAsync([.. Nodes, "n4", "spare", "client"], async hosts =>
        {
            await FollowTutorialsAsync(hosts);
            EnableWebPage(hosts);
            await RebootAsync(hosts, Nodes);
            ChangeConfigurationOnWebPage(hosts);
            await FollowRecoveriesAsync(hosts);
            await RebootAsync(hosts, "n1");
        });

        Assert.Equal(_backup.Select(static section => section.Key).Order(), _typedRecoveries.Order());
    }

    private async Task FollowTutorialsAsync(DebianTestHosts hosts)
    {
        await hosts.TypeAsync(_firstCluster.Where(static section => char.IsDigit(section.Key[0])).SelectMany(static section => section));
        StartClient(hosts);
        hosts.AddPermanentAddress("n3", 13);

        foreach (var page in (string[])["guide/services.md", "guide/changing.md"])
        {
            var sections = ReadPage(page).Where(static section => !PairSections.Contains(section.Key)).ToList();
            Assert.NotEmpty(sections);
            foreach (var section in sections)
            {
                await hosts.TypeAsync(section);
                WaitUntilHealthy(hosts, "n1");
            }
        }
    }

    private static void EnableWebPage(DebianTestHosts hosts)
    {
        const string Login = """api: { login: { listen: "10.0.0.0/24:7443", configure: true } }""";
        hosts.Run("n1", $"echo '{Login}' >>/etc/membership/membership.yaml && mbr config apply --yes");
        foreach (var node in Nodes) hosts.Run(node, "systemctl enable --now membership-page");
    }

    /// <summary>Uses the native program in the sandbox of its unit, with a link from one node and a session at another.</summary>
    private static void ChangeConfigurationOnWebPage(DebianTestHosts hosts)
    {
        var link = hosts.Run("n1", "until mbr page login 2>/dev/null; do sleep 0.2; done").Trim().Split("#login=");
        var other = hosts.Run("n2", "until mbr page login 2>/dev/null; do sleep 0.2; done").Split('#')[0];
        var token = Post($"{link[0]}login", link[1]).Trim();
        hosts.Run("n2", "until mbr page sessions | grep root; do sleep 0.2; done");

        var draft = JsonNode.Parse(Post($"{other}config/open", token))!;
        var change = new JsonObject { ["text"] = $"{draft["text"]}# from the page\n", ["base"] = draft["base"]!.DeepClone() };
        var result = Post($"{other}config/apply", token, change.ToJsonString());

        Assert.Contains("is active", result, StringComparison.Ordinal);
        hosts.Run("n3", "grep -x '# from the page' /etc/membership/membership.yaml");
        hosts.Run("n1", "sed -i /^api:/d /etc/membership/membership.yaml && mbr config apply --yes");

        string Post(string url, string secret, string body = "") => hosts.RunInNetworkOf(
            "client", "curl", "-sSfk", "--noproxy", "*", "-H", $"X-Membership-Secret: {secret}", "--data-binary", body, url);
    }

    private async Task FollowRecoveriesAsync(DebianTestHosts hosts)
    {
        await RecoverAsync(hosts, "What to back up");

        Erase(hosts, "n3", "/etc/membership /var/lib/membership");
        await RecoverAsync(hosts, "Reinstall a node");

        var archive = hosts.Run("n1", "base64 -w 0 /var/backups/web.tar").Trim();
        foreach (var node in Nodes)
        {
            Erase(hosts, node, "/etc/membership /var/lib/membership");
            hosts.Run(node, $"echo {archive} | base64 -d >/var/backups/web.tar");
        }

        await RecoverAsync(hosts, "Rebuild the whole cluster");

        hosts.Run("n3", "systemctl stop membershipd");
        await RecoverAsync(hosts, "Remove a failed node");
        await hosts.TypeAsync(_firstCluster["2. Add two nodes"].Skip(2).Select(WithAddressOfN3));

        hosts.PowerOff("n2");
        hosts.Run("n1", "until mbr quorum status | grep '2 of 3 votes'; do sleep 0.2; done");
        await RecoverAsync(hosts, "Replace a lost node");
        await RebootAsync(hosts, "n1", "spare", "n3");

        hosts.PowerOff("spare");
        hosts.PowerOff("n3");
        await RecoverAsync(hosts, "Recover from a lost majority");

        // The host has two addresses by now.
        static ManualCommand WithAddressOfN3(ManualCommand command) =>
            command with { Text = command.Text.Replace("join -", "join - --address 10.0.0.13", StringComparison.Ordinal) };
    }

    /// <summary>Types a section of backup.md. Afterwards the cluster must serve, and accept a change.</summary>
    private async Task RecoverAsync(DebianTestHosts hosts, string section)
    {
        await hosts.TypeAsync(_backup[section]);
        _typedRecoveries.Add(section);
        hosts.Run("n1", $"mbr resource set report environment.STEP=step{_typedRecoveries.Count} --yes");
        WaitUntilServed(hosts);
    }

    private static void Erase(DebianTestHosts hosts, string host, string directories) =>
        hosts.Run(host, $"systemctl disable --now membershipd membership-keeper && rm -r {directories} /run/membership-keeper");

    /// <summary>Reboots all nodes at once. Each resource must run again, and nginx only once.</summary>
    private static async Task RebootAsync(DebianTestHosts hosts, params string[] nodes)
    {
        await hosts.PowerCycleAsync(nodes);

        WaitUntilHealthy(hosts, "n1");
        hosts.Run("n1", "until mbr check resources; do sleep 0.2; done");
        hosts.Run("n1", $"mbr quorum status | grep '{nodes.Length} of {nodes.Length} votes'");
        Assert.All(["web-ip", "web", "report"], (string name) =>
            Assert.Matches($@"(?m)^\s*{name} +\w+ +running", hosts.Run("n1", "mbr resource list")));
        Assert.Single(nodes, node => hosts.Execute(node, "systemctl is-active nginx").Code == 0);
    }
}
