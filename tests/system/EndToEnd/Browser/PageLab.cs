using System.Text.Json;
using Membership.Namespaces;
using Xunit.Abstractions;

namespace Membership.EndToEnd.Browser;

/// <summary>A lab whose nodes run the packaged unit of the web page.</summary>
internal sealed class PageLab(ITestOutputHelper output) : IDisposable
{
    public DebianLab Lab { get; } = new(output.WriteLine);

    /// <param name="settings">The sections <c>api</c> and <c>resources</c>.</param>
    public async Task StartAsync(string settings, bool hasWitness = false)
    {
        Lab.StartCluster(settings, hasWitness: hasWitness);
        var nodes = Lab.Names.SkipLast(hasWitness ? 1 : 0).ToList();
        foreach (var node in nodes) Lab.Run(node, "systemctl enable --now membership-page");
        foreach (var node in nodes) await Lab.WaitUntilAsync(node, "journalctl -u membership-page | grep 'serving https'");
    }

    public string CreateLink(string node, string options = "") =>
        JsonElement.Parse(Lab.Run(node, $"mbr page login --json {options}")).GetProperty("url").GetString() ?? "";

    /// <summary>Returns the token of a new session.</summary>
    public string LogIn(string node)
    {
        var link = CreateLink(node).Split("#login=");
        return Lab.Run(DebianLab.Client, $"curl -sSfk --noproxy '*' -X POST -H 'X-Membership-Secret: {link[1]}' {link[0]}login").Trim();
    }

    public BrowserPage OpenBrowser(string url) => new(url, "keyboard.cjs", Lab.GetNetwork(DebianLab.Client).Name);

    public void Dispose() => Lab.Dispose();
}
