using Membership.EndToEnd.Managed;
using Xunit;

namespace Membership.EndToEnd.Browser;

/// <summary>The editor in Chromium keeps what the user has typed, and changes only what the user has chosen.</summary>
[Trait("Depth", "system")]
public sealed class EditorTests
{
    private const string Resources = """
        resources:
          - { name: web, type: process, command: [/usr/bin/sleep, infinity] }
          - { name: db, type: process, command: [/usr/bin/sleep, infinity] }
          - { name: mail, type: process, command: [/usr/bin/sleep, infinity] }

        """;

    [BrowserFact]
    public async Task Edits_reach_only_the_chosen_resource_and_a_changed_draft_can_always_be_tried()
    {
        await using var pages = await PageCluster.StartAsync(", configure: true", Resources);
        await using var browser = await pages.OpenBrowserAsync(1);

        await browser.CheckAsync(
            "see .nowhere All 3 services are running.", "press Configuration",
            "press Add a resource", "type name=db", "type type=process", "type command=[/usr/bin/true]", "key Enter",
            "see #draft already has a resource named db", "press Cancel", "see #draft 3 resources",
            "press Change db", "type command=[/no/such/program]", "key Enter", "see #review use mbr with --force",
            "press Discard the draft", "miss #draft Discard", "press Remove web", "see #review web will stop.",
            "double Remove db", "press Try the draft", "see #review web and db will stop.", "see #draft 1 resource",
            "press Versions", "press Back to the resources", "press Edit the file", "append # checked", "press Back to the resources",
            "press Try the draft", "see .diff # checked", "see #review Apply as",
            "press Edit the file", "key Control+End", "key Enter", "append [", "press Back to the resources",
            "see #draft has a syntax error", "miss #draft no resources", "press Try the draft", "see #review Go to line");
    }

    [BrowserFact]
    public async Task Typed_work_survives_other_views_an_apply_and_the_end_of_the_session_for_the_same_user_only()
    {
        await using var pages = await PageCluster.StartAsync(", configure: true", Resources);
        await using var browser = await pages.OpenBrowserAsync(1);
        await browser.CheckAsync(
            "press Configuration", "press Add a resource", "type name=cron", "type type=process", "type command=[/bin/job, s3cret",
            "press Cluster", "see .bar Live", "press Configuration", "holds name=cron", "holds command=[/bin/job, s3cret",
            "press Cancel", "press Remove mail", "see #review mail will stop.", "press Change db", "type user=s3cret",
            "press Apply as version 1 on all nodes of loopback", "see #review Version 1 is active.", "holds user=s3cret",
            "press Cancel", "press Remove web", "see #review web will stop.", "press Change db", "type user=s3cret");

        await EndSessionAsync();
        await browser.CheckAsync(
            $"go {pages.GetUrl(1)}#login={await pages.CreateLinkAsync(1)}", "see #review The draft was kept.", "holds user=s3cret",
            "press Cancel", "press Try the draft", "see #review web will stop.", "press Edit the file", "append # s3cret");

        await EndSessionAsync();
        await browser.CheckAsync(
            $"go {pages.GetUrl(1)}#login={await pages.CreateLinkAsync(1, " --role operate")}", "see #account role operate",
            $"go {pages.GetUrl(1)}#login={await pages.CreateLinkAsync(1)}", "press Configuration", "see #draft 2 resources",
            "miss #draft Discard");

        async Task EndSessionAsync()
        {
            await pages.Cluster.RunAsync(1, "page revoke --all");
            await browser.CheckAsync("see #login This tab keeps your draft", "nowhere s3cret");
        }
    }

    [BrowserFact]
    public async Task Details_can_be_closed_a_restart_in_place_is_no_move_and_buttons_follow_the_role()
    {
        await using var pages = await PageCluster.StartAsync(
            "", "resources: [{ name: web, type: process, command: [/usr/bin/sleep, infinity], prefer: [n3, n2] }]\n");
        await using var browser = await pages.OpenBrowserAsync(1);

        await browser.CheckAsync(
            "press web", "see .status running on n3", "press Stop", "press Apply in loopback: web is stopped", "see .nowhere Not running",
            "press Start", "see #side node n3 would be the first preferred", "press Apply in loopback: web is started",
            "see .status running on n3", "miss #picture from n3", "press Close the details", "see #side What if a node loses power?",
            "press node 1", "see #side Runs no services.", "press Close the details", "see #side What if a node loses power?",
            "press web", "see #side Restart", """alter session {"role":"read","roles":["read"]}""", "see #account role read",
            "miss #side Restart");
    }
}
