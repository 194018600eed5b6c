using Membership.Client;
using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd.Browser;

/// <summary>The views of the packaged page with few and with many services, and the ways in which browsers reach it.</summary>
[Trait("Depth", "system")]
public sealed class ConsoleTests(ITestOutputHelper output) : IDisposable
{
    private const string Markup = "<img src=x onerror=alert(1)><b>x</b>";

    private const string ThreeServices = """
        resources:
          - { name: web-ip, type: ip, address: 10.0.0.100/24, only: [n1, n2], prefer: n1, failback: always }
          - { name: web, type: systemd, unit: nginx, with: web-ip }
          - { name: mail-ip, type: ip, address: 10.0.0.101/24, prefer: n2 }
          - { name: reports, type: process, command: [/usr/bin/sleep, infinity] }

        """;

    private readonly PageLab _pages = new(output);

    private DebianLab Lab => _pages.Lab;

    [BrowserFact(NeedsLab = true)]
    public async Task Each_view_is_readable_with_3_and_with_200_services_and_shows_markup_as_text()
    {
        await _pages.StartAsync($"api: {{ login: {{ listen: \"10.0.0.0/24:7443\", configure: true }} }}\n{ThreeServices}", hasWitness: true);
        await using var browser = _pages.OpenBrowser(_pages.CreateLink("n1"));
        await browser.CheckAsync(
            "see .nowhere All 3 services are running.", "see .arbiter 10.0.0.3:5403", "see .arbiter gives this side 1 vote",
            "see .addresses 10.0.0.1", "see #picture 10.0.0.100", "look 3-cluster", "press Services", "see #services web-ip + web",
            "look 3-services", "press Groups and locks", "see #groups There are none.", "see #locks There are none.",
            "see #checkpoints There are none.");

        await using var member = MembershipClient.Create(
            new MembershipClientOptions { Endpoint = Lab.GetPath("n2", "/run/membership/api.sock"), ProgramName = "shop", Label = Markup });
        await using var group = await member.JoinAsync($"orders {Markup}");
        foreach (var node in (string[])["n1", "n2"])
            Lab.Run(node, $"systemd-run mbr lock run --label '{node} {Markup}' 'nightly {Markup}' -- sleep infinity");
        Lab.Run("n1", $"systemd-run mbr lock run backup -- sleep infinity; mbr checkpoint put 'cursor {Markup}' '{Markup}'");
        await browser.CheckAsync(
            $"see #groups orders {Markup}", "see #groups n2 shop, pid", $"see #groups : {Markup}", $"see #locks nightly {Markup}",
            $"see #locks n1 {Markup}", $"see #locks n2 {Markup}", "see #locks exclusive, token", $"see #checkpoints cursor {Markup}",
            "look applications", "type Show names that begin with=back", "miss #locks nightly", "see #locks backup",
            "see #groups No name begins with this text.");

        var more = Enumerable.Range(1, 196).Select(static number => number % 4 == 0
            ? $"  - {{ name: site-{number}, type: ip, address: 10.0.1.{(number / 4) + 100}/24 }}\n"
            : $"  - {{ name: worker-{number}, type: process, command: [/usr/bin/sleep, infinity] }}\n");
        Lab.WriteFile("n1", "/srv/more.yaml", string.Concat(more) + "  - { name: zoo, type: process, command: [/usr/bin/sleep, \"7777\"] }\n");
        Lab.Run("n1", "sed '/name: reports/r /srv/more.yaml' /etc/membership/membership.yaml >/srv/new.yaml; mbr config apply --yes /srv/new.yaml");
        Lab.Run("n1", "mbr resource stop worker-99; mbr resource hold zoo");
        await browser.CheckAsync(
            "press Cluster", "see #picture zoo", "look 200-cluster", "press Services", "see #service-count 200 services",
            "see #service-table>table>tbody>:first-child zoo",
            "look 200-services", "type Search the services=10.0.1.149", "see #service-count 1 of 200", "press site-196",
            "see .settings 10.0.1.149/24", "look 200-search", "type Search the services=stopped", "see #services worker-99",
            "press Cluster", "press more 2", "miss #service-table n1", "see #service-table n2",
            "press Configuration", "see #draft worker-195", "look 200-configuration", "press Edit the file", "look 200-file");
        Lab.Run("n1", "mbr resource release zoo");
    }

    [BrowserFact(NeedsLab = true)]
    public async Task Page_works_behind_nginx_on_port_8443_with_ten_tabs_and_fifty_viewers()
    {
        await _pages.StartAsync($"api: {{ login: {{ listen: \"10.0.0.0/24:7443\" }} }}\n{ThreeServices}");
        // HTTP/1.1, once with nginx's default Host header and once with the usual one, which has no port.
        Lab.WriteFile("n3", "/etc/nginx/conf.d/page.conf", """
            server {
                listen 8443 ssl;
                ssl_certificate     /srv/proxy.pem;
                ssl_certificate_key /srv/proxy.key;
                location /        { proxy_pass https://10.0.0.1:7443; }
                location /cluster/ { proxy_pass https://10.0.0.1:7443/; proxy_set_header Host $host; }
            }
            """);
        Lab.Run("n3", "mbr ca init --dir /srv/pki; mbr ca issue proxy --node --san 10.0.0.3 --dir /srv/pki --out /srv/proxy; nginx");
        await using var browser = _pages.OpenBrowser("https://10.0.0.3:8443/cluster/");

        await browser.CheckAsync(
            "see #login This browser has no open session.", $"type Open the link that it prints, or paste it here={_pages.CreateLink("n2")}",
            "key Enter", "see #login was not made on n1", $"type Open the link that it prints, or paste it here={_pages.CreateLink("n1")}",
            "key Enter", "see .nowhere All 3 services are running.", "go https://10.0.0.3:8443/", "tabs 10", "everywhere .bar Live",
            "press reports", "press Stop", "press Apply in lab: reports is stopped", "everywhere .nowhere Not running");

        var statuses = Lab.Run(DebianLab.Client, $$"""
            curl -sk --noproxy '*' --parallel --parallel-immediate --parallel-max 50 -o /dev/null -w '%{http_code}\n' \
                -H 'X-Membership-Secret: {{_pages.LogIn("n1")}}' 'https://10.0.0.3:8443/live?seen=[1-500]' 2>/dev/null | sort | uniq -c
            """);
        Assert.Equal("500 200", statuses.Trim());
        await browser.CheckAsync("everywhere .bar Live");
    }

    [BrowserFact(NeedsLab = true)]
    public async Task Open_page_at_a_virtual_ip_continues_after_the_power_loss_of_its_owner()
    {
        await _pages.StartAsync($"api: {{ login: {{ listen: \"10.0.0.100:7443\", configure: true }} }}\n{ThreeServices}");
        await Lab.WaitUntilRunningAsync("web-ip", "n1");
        await using var browser = _pages.OpenBrowser(_pages.CreateLink("n1"));
        await browser.CheckAsync("see .bar as seen by n1");
        foreach (var node in Lab.Names) await Lab.WaitUntilAsync(node, "mbr page sessions | grep root");

        Lab.PowerOff("n1");

        await browser.CheckAsync(
            "see h1 n1 is missing. All services are running.", "see #account role admin", "see #events web is running on n2",
            "miss #side Simulating", "picture");
    }

    public void Dispose() => _pages.Dispose();
}
