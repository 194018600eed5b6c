using System.Diagnostics;
using Membership.EndToEnd.Browser;
using Membership.Manual;
using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd.AspNet;

/// <summary>Deploys the sample shop as its recipe describes, and visits it in Chromium.</summary>
[Trait("Depth", "system")]
public sealed class ShopTests(ITestOutputHelper output)
{
    private const string Recipe = "recipes/aspnet.md", Address = "10.0.0.100";

    [BrowserFact(NeedsLab = true)]
    public async Task User_keeps_login_cart_and_chat_when_the_owner_of_the_address_loses_power()
    {
        using var lab = new DebianLab(output.WriteLine);
        await DeployAsync(lab);
        await using var ann = Visit(lab, Address);
        await ann.CheckAsync(
            "enter Your name=ann", "click Add Tea", "see #cart 1 × Tea", "click Add Tea", "see #cart 2 × Tea",
            "click Add Cocoa", "see #cart 1 × Cocoa", "see #connection live");
        string owner = lab.Names.Single(host => lab.HasAddress(host, Address));
        string bystander = lab.Names.Last(host => host != owner);
        await using var bob = Visit(lab, $"10.0.0.{bystander[1..]}");
        await bob.CheckAsync("see #connection live", "enter Your name=bob", "enter Message=before");
        await ann.CheckAsync("see #messages bob: before", $"see #server {owner}", "remember #server");

        lab.PowerOff(owner);
        var outage = Stopwatch.StartNew();
        await ann.CheckAsync("changed #server", "see #connection live");
        output.WriteLine($"the page was served by another node after {outage.ElapsedMilliseconds} ms");

        await ann.CheckAsync("see #user ann", "see #cart 2 × Tea", "see #cart 1 × Cocoa", "enter Message=still here");
        await bob.CheckAsync("see #messages ann: still here", "enter Message=after");
        await ann.CheckAsync(
            "see #messages bob: after", "click Add Tea", "see #cart 3 × Tea", "screenshot shop", "reload", "see #user ann",
            "see #cart 3 × Tea");

        await bob.CheckAsync("reload", "see #offer rendered", "remember #offer", "reload", "same #offer");
        await ann.CheckAsync("remember #offer", "click New offer", "changed #offer");
        await bob.CheckAsync("reload", "changed #offer");
        await ann.CheckAsync("click Log out", "see #login Your name", "reload", "see #login Your name");
    }

    private static async Task DeployAsync(DebianLab lab)
    {
        string built = $"{ExecutablesUnderTest.RepositoryRoot}/samples/Shop/bin/{ExecutablesUnderTest.Configuration}/net10.0";
        ExternalCommand.Run("cp", "-r", built, $"{lab.SharedDirectory}/shop");
        foreach (string host in lab.Names) lab.Run(host, "cp -r /lab/shop /opt/shop");
        foreach (var block in ManualPage.Parse(ManualPage.Read(Recipe)))
        {
            foreach (string host in block.Hosts)
            {
                if (block.File is { } file) lab.WriteFile(host, file, block.Text);
                else lab.Run(host, block.Text);
            }
        }
        lab.StartCluster(ManualPage.ReadUnlabelled(Recipe, "yaml").Single(), hasFencing: false);
        foreach (string host in lab.Names) await lab.WaitUntilAsync(host, "curl -s --noproxy '*' 127.0.0.1:8080/ready | grep -x Healthy");
        await lab.WaitUntilAsync(DebianLab.Client, $"curl -sf --noproxy '*' --max-time 2 {Address}:8080/ready");
    }

    private static BrowserPage Visit(DebianLab lab, string address) =>
        new($"http://{address}:8080/", "shop.cjs", lab.GetNetwork(DebianLab.Client).Name);
}
