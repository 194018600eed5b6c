using Membership.EndToEnd.Managed;

namespace Membership.EndToEnd.Browser;

internal static class PageClusterBrowser
{
    /// <summary>Opens a node's page in Chromium, and logs in as root.</summary>
    public static async Task<BrowserPage> OpenBrowserAsync(this PageCluster pages, int node)
    {
        var code = await pages.CreateLinkAsync(node);
        return new BrowserPage($"{pages.GetUrl(node)}#login={code}", "keyboard.cjs");
    }
}
