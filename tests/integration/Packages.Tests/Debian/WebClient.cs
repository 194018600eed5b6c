using Xunit;

namespace Membership.Packages.Tests.Debian;

/// <summary>Requests the manual's web page through its virtual IP ten times a second, from the host <c>client</c>.</summary>
internal static class WebClient
{
    private const string Fetch = """
        timeout 5 bash -c 'exec 3<>/dev/tcp/10.0.0.100/80 && printf "GET / HTTP/1.0\r\n\r\n" >&3 && grep -q "to nginx" <&3' 2>/dev/null
        """;

    public static void StartClient(DebianTestHosts hosts) => hosts.Run(
        "client",
        $"cat >fetch <<'END'\nwhile sleep 0.1; do {Fetch} && echo served || echo failed; done >>requests\nEND\n"
        + "touch requests && systemd-run --same-dir bash fetch");

    /// <summary>Waits for a run of successful requests, and then forgets all earlier ones.</summary>
    public static void WaitUntilServed(DebianTestHosts hosts) =>
        hosts.Run("client", ": >requests; until [ $(tail -n 5 requests | grep -c served) = 5 ]; do sleep 0.1; done; : >requests");

    /// <summary>Waits until a node reports no problem, and the page is served.</summary>
    public static void WaitUntilHealthy(DebianTestHosts hosts, string node)
    {
        hosts.Run(node, "timeout 120 sh -c 'until mbr check problems >/dev/null; do sleep 0.3; done' || { mbr status; false; }");
        WaitUntilServed(hosts);
    }

    /// <summary>Fails the test if a request has failed since the last wait.</summary>
    public static void AssertNoRequestFailed(DebianTestHosts hosts) =>
        Assert.Equal("served\n", hosts.Run("client", "until test -s requests; do sleep 0.1; done; sort -u requests"));
}
