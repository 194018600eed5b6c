using System.Text.Json;
using Membership.Namespaces;
using Xunit;
using static System.Net.HttpStatusCode;

namespace Membership.EndToEnd.Managed;

/// <summary>What the HTTPS page allows and refuses, by direct requests.</summary>
public sealed class PageLoginTests
{
    private const string Resources = """
        resources:
          - { name: job, type: process, command: [/usr/bin/sleep, infinity], only: [n1, n2], prefer: n1, environment: { DB_PASSWORD: s3cret-word } }
          - { name: each, type: process, command: [/usr/bin/sleep, "100000"], copies: [n1, n2] }

        """;

    [Fact]
    public async Task Each_role_can_do_only_what_its_commands_can()
    {
        await using var pages = await PageCluster.StartAsync(", configure: true", Resources);
        await pages.Cluster.RunAsync(1, "page login", 1, "MB1872", "systemctl enable --now membership-page");
        var (reader, worker, root) =
            (await pages.LogInAsync(1, " --role read"), await pages.LogInAsync(1, " --role operate"), await pages.LogInAsync(1));
        var draft = new { text = pages.Cluster.Original + "# changed\n", @base = 0 };
        string[] changes = ["open", "edit", "try", "apply"];

        var offers = "";
        await Eventually.HoldsAsync(
            "job runs, and can move to n2 but not to n3", ManagedCluster.WaitTimeout,
            async () => (offers = string.Join(' ', await ReadOffersAsync("job"))) == "restart=job move=job/2 stop=job hold=job",
            () => offers);
        Assert.DoesNotContain(await ReadOffersAsync("each@n1"), static offer => offer.StartsWith("move", StringComparison.Ordinal));
        Assert.DoesNotContain("DB_PASSWORD", await pages.ExpectAsync(OK, 1, reader, "GET resource?name=job"), StringComparison.Ordinal);
        var details = await pages.ExpectAsync(OK, 1, worker, "GET resource?name=job");
        Assert.True(details.Contains("DB_PASSWORD", StringComparison.Ordinal) && !details.Contains("s3cret", StringComparison.Ordinal), details);

        string[] actions =
        [
            "stop=job", "start=job", "restart=job", "hold=job", "release=job", "clear=job", "move=job/2", "standby=1", "online=1",
            "promote=job/1", "drain=job/10.0.0.1", "enable=job/10.0.0.1", "fence-test=2",
        ];
        foreach (var action in actions) await ActAsync(reader, action, Forbidden);
        await ActAsync(worker, "promote=job/1", Forbidden);
        foreach (var token in (string[])[reader, worker])
        {
            foreach (var verb in changes) await pages.ExpectAsync(Forbidden, 1, token, $"POST config/{verb}", draft);
        }

        pages.Cluster.AssertFiles("");
        await pages.ExpectAsync(OK, 1, await pages.LogInAsync(1, " --role read"), "POST logout");
        Assert.DoesNotContain("page revoke", await pages.Cluster.RunAsync(1, "history"), StringComparison.Ordinal);
        Assert.DoesNotContain("ran `mbr resource", await pages.Cluster.RunAsync(1, "history"), StringComparison.Ordinal);

        await ActAsync(worker, "move=job/1", OK);
        Assert.Contains("move=job", await ReadOffersAsync("job"));
        await ActAsync(worker, "move=job", OK);
        Assert.DoesNotContain("move=job", await ReadOffersAsync("job"));
        await ActAsync(worker, "hold=job", OK);
        foreach (var node in (int[])[1, 2, 3])
            await Eventually.HoldsAsync($"the history of n{node} has the action", ManagedCluster.WaitTimeout, async () =>
                (await pages.Cluster.RunAsync(node, "history"))
                .Contains("root (web page) ran `mbr resource hold job` on n1", StringComparison.Ordinal));
        Assert.Equal(["release=job"], await ReadOffersAsync("job"));
        await ActAsync(worker, "release=job", OK);   // A held resource and its keeper would outlive the test.

        await pages.ExpectAsync(BadRequest, 1, root, "POST config/try", "{ \"text\": null }");
        await pages.ExpectAsync(OK, 1, root, "POST config/apply", draft);
        await pages.ExpectAsync(PreconditionFailed, 1, root, "POST config/apply", draft with { text = draft.text + "# late\n" });
        pages.Cluster.AssertFiles("# changed\n");

        var withoutOptIn = new { text = draft.text.Replace(", configure: true", "", StringComparison.Ordinal), @base = 1 };
        var withOtherPassword = withoutOptIn with { text = withoutOptIn.text.Replace("s3cret", "other", StringComparison.Ordinal) };
        var forecast = await pages.ExpectAsync(OK, 1, root, "POST config/try", withOtherPassword);
        Assert.Matches("hidden in the changed lines changes too.*This changes api.login", forecast);
        await pages.ExpectAsync(OK, 1, root, "POST config/apply", withoutOptIn);
        foreach (var verb in changes) await pages.ExpectAsync(Forbidden, 1, root, $"POST config/{verb}", draft with { @base = 2 });

        async Task<List<string>> ReadOffersAsync(string name) =>
        [
            .. JsonElement.Parse(await pages.ExpectAsync(OK, 1, worker, $"GET resource?name={name}")).GetProperty("offers").EnumerateArray()
                .Select(static offer => offer.GetProperty("query").ToString()),
        ];

        // An action is refused as a conflict while the table still changes, which proves nothing about the role.
        async Task ActAsync(string token, string action, System.Net.HttpStatusCode expected)
        {
            var answer = (Status: Conflict, Text: "");
            await Eventually.HoldsAsync("the table is unchanged", ManagedCluster.WaitTimeout, async () =>
            {
                var seen = JsonElement.Parse(await pages.ExpectAsync(OK, 1, token, "GET whatif?power=3"));
                answer = await pages.SendAsync(1, token, $"POST do?{action}&era={seen.GetProperty("era")}&place={seen.GetProperty("place")}");
                return !answer.Text.StartsWith("The cluster has changed", StringComparison.Ordinal);
            });
            Assert.True(answer.Status == expected, $"{action}: {answer}");
        }
    }

    [Fact]
    public async Task Link_works_once_and_its_session_works_on_every_node_until_it_is_revoked()
    {
        await using var pages = await PageCluster.StartAsync("");
        var daemons = pages.Cluster.Daemons;
        var code = await pages.CreateLinkAsync(1);
        await pages.CreateLinkAsync(3);

        await pages.ExpectAsync(Unauthorized, 1, code, "GET history");
        await pages.ExpectAsync(Unauthorized, 1, "", "GET live");
        await pages.ExpectAsync(Forbidden, 3, code, "POST login");
        await pages.ExpectAsync(Forbidden, 1, code, "POST login", null, ("Origin", "https://elsewhere.example"));
        await pages.ExpectAsync(MisdirectedRequest, 1, code, "POST login", null, ("Host", "elsewhere.example"));
        var token = await pages.ExpectAsync(OK, 1, code, "POST login");
        await pages.ExpectAsync(Forbidden, 1, code, "POST login");
        await pages.ExpectAsync(Forbidden, 1, token, "POST config/open");
        await pages.WaitForStatusAsync(OK, 3, token);
        var id = JsonElement.Parse(await pages.Cluster.RunAsync(3, "page sessions --json")).GetProperty("sessions")[0].GetProperty("id");

        // n3 misses the revocation, and all that know of it restart before n3 returns.
        daemons.Daemon(3).Pause();
        await pages.Cluster.RunAsync(1, $"page revoke {id} --timeout 50s", 1, $"ended: {id} (root)", "has not reached n3");
        await pages.ExpectAsync(Unauthorized, 1, token, "GET history");
        daemons.Kill(1);
        daemons.Kill(2);
        daemons.Start(1);
        daemons.Start(2);
        daemons.Daemon(3).Resume();
        await daemons.WaitForQuorateViewAsync();

        await pages.ExpectAsync(Unauthorized, 3, token, "POST do?fence-test=2");
        await pages.WaitForStatusAsync(Unauthorized, 1, token);
        await pages.Cluster.RunAsync(2, $"page revoke {id}", 4, "no open session");
        Assert.DoesNotContain(token, daemons.Log, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Session_expires_and_the_server_follows_the_configuration()
    {
        await using var pages = await PageCluster.StartAsync(", session: 1s");
        var token = await pages.LogInAsync(1);
        await pages.WaitForStatusAsync(Unauthorized, 1, token);

        pages.Cluster.Editor = "sed -i /^api:/d";
        await pages.Cluster.RunAsync(2, "config edit --yes");

        await pages.Cluster.RunAsync(1, "page login", 78, "MB1871");
        await Eventually.HoldsAsync("the port is closed", ManagedCluster.WaitTimeout, async () =>
            await Record.ExceptionAsync(() => pages.SendAsync(1, token, "GET /")) is HttpRequestException);
    }
}
