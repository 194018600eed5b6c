using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd.Browser;

/// <summary>Tests the permissions of the packaged page server's account without a session.</summary>
[Trait("Depth", "system")]
public sealed class PageAccountTests(ITestOutputHelper output) : IDisposable
{
    private const string Server = "$(systemctl show --value --property=MainPID membership-page)";
    private const string AsPage = "setpriv --reuid membership-page --regid membership-page --clear-groups";

    private readonly PageLab _pages = new(output);

    private DebianLab Lab => _pages.Lab;

    [LabFact]
    public async Task Account_cannot_read_the_key_or_reach_the_keeper_or_call_the_daemon_without_a_session()
    {
        await _pages.StartAsync("""
            api: { login: { listen: "10.0.0.0/24:443", configure: true }, roles: { admin: [others] } }
            resources:
              - { name: job, type: process, command: [/usr/bin/sleep, infinity] }
            """);
        const string InSandbox = $"nsenter --mount --target {Server} {AsPage}";

        Assert.Equal("membership-page", Lab.Run("n1", $"ps -o user:20= -p {Server}").Trim());
        Assert.Equal("membership", Lab.Run("n1", $"{InSandbox} ls /run | grep -v systemd; ! {InSandbox} find /run/systemd -type s | grep .").Trim());
        foreach (var prefix in (string[])[AsPage, InSandbox])
        {
            Assert.Contains("Permission denied", Lab.Execute("n1", $"{prefix} cat /etc/membership/lab.key").Error, StringComparison.Ordinal);
            Assert.Contains("Permission denied", Lab.Execute("n1", $"{prefix} ls /var/lib/membership").Error, StringComparison.Ordinal);
        }

        foreach (var command in (string[])["status", "resource stop job", "page login", "page sessions", "config versions", "key rotate"])
        {
            var (code, _, error) = Lab.Execute("n1", $"{AsPage} mbr {command}");
            Assert.True(code == 5, $"mbr {command} exited with {code}: {error}");
        }

        // The control: any other account has the role of "others", and a session works through the server.
        Lab.Run("n1", "setpriv --reuid nobody --regid nogroup --clear-groups mbr resource list | grep job");
        Lab.Run(DebianLab.Client, $"curl -sSfk --noproxy '*' -X POST -H 'X-Membership-Secret: {_pages.LogIn("n1")}' https://10.0.0.1/config/open");
    }

    [LabFact]
    public async Task Server_keeps_its_certificate_and_follows_a_configured_one_that_grants_no_role()
    {
        const string Served = "mbr page login --json | jq -r .fingerprint";
        await _pages.StartAsync("""api: { login: { listen: "10.0.0.0/24:7443" } }""");
        var generated = Lab.Run("n1", Served).Trim();

        Lab.Run("n1", "systemctl stop membership-page; chown -R root: /var/lib/membership-page; systemctl start membership-page");
        await Lab.WaitUntilAsync("n1", $"{Served} | grep {generated}");

        Lab.Run("n1", "mbr ca init --dir /srv/pki; install -d -m 700 /etc/membership/tls");
        foreach (var name in (string[])["first", "renewed"])
        {
            Lab.Run("n1", $"mbr ca issue {name} --node --san 10.0.0.1 --dir /srv/pki --out /srv/{name}; cd /etc/membership/tls; "
                + $"install -m 600 /srv/{name}.key node.key; install -m 600 /srv/{name}.pem node.pem");
            await Lab.WaitUntilAsync("n1", $"{Served} | grep $(grep -v ^- /srv/{name}.pem | base64 -d | sha256sum | cut -c 1-64)");
        }

        Lab.Run("n1", """
            sed 's/^api: {/& roles: { admin: ["cert:*"] },/' /etc/membership/membership.yaml >/srv/new.yaml
            mbr config apply --yes /srv/new.yaml
            """);
        await Lab.WaitUntilAsync("n1", "journalctl -u membership-page | grep 'would give the page server a role'");
        Lab.Run("n1", "systemctl restart membership-page");
        await Lab.WaitUntilAsync("n1", $"{Served} | grep {generated}");

        Lab.Run("n1", "systemctl stop membership-page; chown root: /var/lib/membership-page/*.pem; systemctl start membership-page");
        await Lab.WaitUntilAsync("n1", "mbr page login");
    }

    public void Dispose() => _pages.Dispose();
}
