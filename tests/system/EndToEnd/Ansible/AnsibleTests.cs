using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd.Ansible;

/// <summary>Runs the packaged role with Debian's Ansible, over ssh.</summary>
[Trait("Depth", "system")]
public sealed class AnsibleTests(ITestOutputHelper output)
{
    private const string FirstPassword = "first-planted-password", SecondPassword = "second-planted-password";
    private const string ListIds = """mbr node list --json | jq -j '.nodes[] | "\(.name)=\(.id) "'""";
    private const string ReadVersion = "mbr config versions --json | jq .version";

    [LabFact]
    public async Task Role_builds_changes_and_grows_a_cluster_and_each_second_run_changes_nothing()
    {
        using var lab = new DebianLab(output.WriteLine, hosts: 4);
        var project = new AnsibleProject(lab);
        SetPassword(project, FirstPassword);

        Assert.NotEqual(0, project.Play("--check"));
        lab.Run("n1", "test ! -e /etc/membership/membership.yaml");
        Converge(lab, project);
        await lab.WaitUntilRunningAsync("web", "n1");
        lab.Run("n3", "grep -F '\"plug\": \"n3\"' /etc/membership/membership.yaml && mbr fence test n2");

        project.Edit("membership.yaml", "s|10.0.0.100/24|10.0.0.101/24|");
        var version = lab.Run("n1", ReadVersion);
        Assert.Equal(1, project.Play("--check"));
        Assert.Equal(version, lab.Run("n1", ReadVersion));

        // A refused run leaves no secret behind, and --check finds its error.
        SetPassword(project, SecondPassword);
        project.Edit("membership.yaml", "s|bin/sleep|bin/slepe|");
        foreach (var options in (string[])["--check", ""]) project.AssertFails(options, "(/usr/bin/slepe)");
        foreach (var host in lab.Names.Take(3)) Assert.Equal(FirstPassword, lab.Run(host, "cat /etc/membership/report.secret"));
        project.Edit("membership.yaml", "s|bin/slepe|bin/sleep|");
        Converge(lab, project);
        await lab.WaitUntilAsync(DebianLab.Client, "curl -sf --noproxy '*' --max-time 2 10.0.0.101");

        // The new host comes first in the inventory, and is the only one in the play. All nodes also get a second link.
        project.Edit("inventory.yml", """s|^  hosts:|&\n    n4: { membership_links: ["10.0.0.4:5405"] }|""");
        project.Edit("inventory.yml", """s|"10.0.0.\(.\):5405"|&, "10.0.1.\1:5405"|""");
        Assert.NotEqual(0, project.Play("--check --limit n4"));
        Converge(lab, project, "--limit n4");
        lab.Run("n1", "grep -F 10.0.1.4:5405 /etc/membership/membership.yaml");
        Assert.Equal("n1=1 n2=2 n3=3 n4=4 ", lab.Run("n4", ListIds));
        lab.Run("n4", "mbr quorum status | grep '4 of 4 votes'");

        lab.Run("n3", "mbr key rotate");
        Assert.Equal(0, project.Play());
        foreach (var host in lab.Names)
        {
            Assert.Equal(SecondPassword, lab.Run(host, "cat /etc/membership/report.secret"));
            Assert.DoesNotMatch("mbr1_|planted-password", lab.ReadJournal(host));
        }

        Assert.DoesNotMatch("mbr1_|planted-password", project.AllOutput);
        Assert.Empty(lab.ReadFencings());
    }

    [LabFact]
    public async Task Reinstalled_first_host_rejoins_and_never_founds_a_second_cluster()
    {
        using var lab = new DebianLab(output.WriteLine);
        var project = new AnsibleProject(lab);
        SetPassword(project, FirstPassword);
        project.Play();

        // A purge leaves the configuration and the key.
        lab.Run("n1", "apt-get purge -y membership && apt-get install -y membership");
        project.AssertFails("", "n1: an unmanaged configuration");
        lab.Run("n1", "(mbr cluster init web --address 10.0.0.1 2>&1 || true) | grep 'run mbr cluster leave --force'");
        lab.Run("n1", "mbr cluster leave --force --yes");

        project.Write("unreachable.yml", "membership: { hosts: { n2: { ansible_port: 9 }, n3: { ansible_port: 9 } } }");
        project.AssertFails("-i unreachable.yml --limit n1", "Not reached: n2, n3");
        lab.Run("n1", "test ! -e /etc/membership/membership.yaml");

        // The join of n3 looks as if it had been interrupted just before its end.
        lab.Run("n3", "touch /etc/membership/membership.yaml.unfinished");
        Assert.Equal(2, project.Play());
        lab.Run("n3", "test ! -e /etc/membership/membership.yaml.unfinished");
        Assert.Equal("n1=1 n2=2 n3=3 ", lab.Run("n1", ListIds));
        await lab.WaitUntilAsync("n1", "mbr quorum status | grep '3 of 3 votes'");

        // A node that is missing from the inventory stays, until it leaves by itself.
        project.Edit("inventory.yml", "/n3:/d");
        project.AssertFails("", "n3: in the cluster, but not in the group");
        lab.Run("n3", "systemctl enable membership-page && mbr cluster leave --yes");
        Assert.Equal("disabled", lab.Execute("n3", "systemctl is-enabled membership-page").Output.Trim());

        // The role leaves a stopped cluster alone. A backup brings it back after both hosts are erased.
        lab.Run("n1", "mbr checkpoint put cursor 7 && mbr cluster backup /lab/web.tar && mbr cluster stop --yes");
        project.AssertFails("", "Already set up: n1, n2");
        foreach (var host in (string[])["n1", "n2"])
        {
            lab.Run(host, "systemctl stop membershipd membership-keeper && rm -r /etc/membership /var/lib/membership");
            lab.Run(host, "mbr cluster restore /lab/web.tar --yes");
        }

        await lab.WaitUntilAsync("n2", "mbr check resources");
        Assert.Equal("7", lab.Run("n2", "mbr checkpoint get cursor"));
        lab.Run("n2", $"grep -x {FirstPassword} /etc/membership/report.secret");
    }

    [LabFact]
    public void Role_installs_a_pair_and_its_witness_and_weakens_it_only_on_request()
    {
        using var lab = new DebianLab(output.WriteLine);
        var project = new AnsibleProject(lab);
        SetPassword(project, FirstPassword);
        project.Edit("inventory.yml", "/n3:/d; $a all: { hosts: { n3: } }");
        foreach (var host in (string[])["n1", "n3"]) lab.Run(host, "apt-get purge -y membership");
        const string Witness = "-e membership_witness=n3 -e membership_package=/var/local/packages/membership.deb";

        project.Play("-e membership_package=membership");
        Converge(lab, project, Witness);
        Assert.Equal(0, project.Play());
        lab.Run("n1", "mbr quorum status | grep '3 of 3 votes'");

        project.Edit("membership.yaml", "s|prefer:|prefre:|");
        var line = lab.Run("n2", "grep -n prefre /srv/site/membership.yaml | cut -d: -f1").Trim();
        project.AssertFails("--check", $"\n        \"membership.yaml:{line}:");
        project.Edit("membership.yaml", "s|prefre:|prefer:|");

        project.Write("host_vars/n1.yml", "membership_node_settings: {}\n");
        project.AssertFails("", "n1 would lose its last fence device");
        Assert.Equal(1, project.Play("-e membership_allow_weaker=true"));
    }

    private static void SetPassword(AnsibleProject project, string password) =>
        project.Write("group_vars/all.yml", $"report_password: {password}\n");

    private static void Converge(DebianLab lab, AnsibleProject project, string options = "")
    {
        Assert.NotEqual(0, project.Play(options));
        var version = lab.Run("n2", ReadVersion);
        Assert.Equal(0, project.Play(options));
        Assert.Equal(version, lab.Run("n2", ReadVersion));
    }
}
