using Membership.Namespaces;
using Membership.V1;
using Xunit;

namespace Membership.EndToEnd.Browser;

/// <summary>
/// Tests the web page in a real browser while daemons are killed, isolated and frozen. The headline must be correct within two seconds, and
/// the layout must not shift. No text may be clipped and no panel may be empty, on a desktop or on a phone.
/// </summary>
[Trait("Depth", "system")]
public sealed class BrowserTests
{
    private const string Configuration = """
        api: { page_shows: reasons }
        resources:
          - { name: web, type: process, command: [/usr/bin/sleep, "100000"], prefer: [n1] }
          - { name: db, type: process, command: [/usr/bin/sleep, "100000"], prefer: [n2] }
          - { name: log, type: process, command: [/usr/bin/sh, -c, "echo '<img src=x onerror=alert(1)>'; exec sleep 100000"], with: db }

        """;

    private static readonly TimeSpan UpdateDeadline = TimeSpan.FromSeconds(2);
    // The time that a service needs to fail over before the headline can be correct.
    private static readonly TimeSpan FailoverTime = TimeSpan.FromSeconds(1.1);

    [BrowserFact]
    public async Task Headline_shows_the_current_cluster_state_within_two_seconds()
    {
        var port = FreePorts.AllocatePair();
        await using var cluster = new LoopbackCluster(3, Configuration)
        {
            ExtraArguments = node => node switch { 1 => ["--allow-fault-injection"], 2 => ["--page", $"127.0.0.1:{port}"], _ => [] },
        };
        await cluster.StartAllAsync();
        await using var browser = new BrowserPage($"http://127.0.0.1:{port}/");
        await browser.WaitForHeadlineAsync("The cluster is healthy.");

        await browser.CheckAsync("use");

        cluster.Kill(1);
        await browser.WaitForHeadlineAsync("n1 is missing. All services are running.", UpdateDeadline + FailoverTime);
        await browser.CheckAsync("see #events is lost");
        await browser.CheckAsync("look three-nodes");

        cluster.Daemon(2).Pause();
        await browser.WaitForHeadlineAsync("No response from n2", TimeSpan.FromSeconds(3) + UpdateDeadline);
        cluster.Daemon(2).Resume();
        await browser.WaitForHeadlineAsync("n1 is missing. All services are running.");

        cluster.Kill(2);
        await browser.WaitForHeadlineAsync("No response from n2", TimeSpan.FromSeconds(3) + UpdateDeadline);
        cluster.Start(1);
        cluster.Start(2);
        await browser.WaitForHeadlineAsync("The cluster is healthy.");

        foreach (var direction in new[] { Direction.Unspecified, Direction.In, Direction.Out })   // Unspecified blocks both directions.
        {
            await cluster.IsolateAsync(1, direction: direction);
            await browser.WaitForHeadlineAsync("n1 is missing. All services are running.", UpdateDeadline + FailoverTime);
            await cluster.IsolateAsync(1, isIsolated: false);
            await browser.WaitForHeadlineAsync("The cluster is healthy.");
        }

        cluster.Kill(1);
        cluster.Kill(3);
        // The extra second is for failure detection.
        await browser.WaitForHeadlineAsync(
            "n2 has no quorum: no services can run on this node.", UpdateDeadline + TimeSpan.FromSeconds(1));
        await browser.CheckAsync("look no-quorum");
    }

    [BrowserFact]
    public async Task Demo_page_shows_both_sides_of_a_partition_and_survives_the_loss_of_its_node()
    {
        await using var demo = new TerminalDemo();
        await using var browser = new BrowserPage(await demo.GetUrlAsync());
        await browser.WaitForHeadlineAsync("The cluster is healthy.");
        await browser.CheckAsync("see .nowhere The service is running.");
        await browser.CheckAsync("miss body fault-injection");
        await browser.CheckAsync("look healthy");

        await demo.PressAsync('p');
        await browser.WaitForHeadlineAsync("Network partition: n4 and n5 are cut off. All services are running.");
        await browser.CheckAsync("see .partitions>:not(.bad) n1, n2 and n3");
        await browser.CheckAsync("see .partitions>.bad n4 and n5");
        await browser.CheckAsync("see #problems firewall");
        await browser.CheckAsync("look partition");
        await browser.CheckAsync("click View from n4");
        await browser.WaitForHeadlineAsync("n4 has no quorum");
        await browser.CheckAsync("see #side Quorum is regained.");

        // The page reads from n4 now, and must switch to the quorate partition.
        await demo.PressAsync('4');
        await browser.WaitForHeadlineAsync("Network partition: n5 is cut off. n4 is missing.");
        await demo.PressAsync('h');
        await demo.PressAsync('4');
        await browser.WaitForHeadlineAsync("The cluster is healthy.");

        await browser.CheckAsync("see .bar as seen by n1");
        await demo.PressAsync('1');
        await browser.WaitForHeadlineAsync("n1 is missing. All services are running.");
        await browser.CheckAsync("see #events n1 is lost");
        await browser.CheckAsync("look node-lost");
    }

    [BrowserFact]
    public async Task Page_of_sixteen_nodes_is_readable()
    {
        var port = FreePorts.AllocatePair();
        await using var cluster = new LoopbackCluster(16, Configuration, timing: "wan")
        {
            ExtraArguments = node => node == 1 ? ["--page", $"127.0.0.1:{port}"] : [],
        };
        // One at a time, because sixteen daemons that start together starve each other on a small host.
        for (var node = 1; node <= 16; node++)
        {
            cluster.Start(node);
            await Eventually.HoldsAsync(
                $"n{node} responds", BrowserPage.WaitTimeout, async () => await cluster.GetStatusAsync(node) is not null,
                () => cluster.Log);
        }

        await using var browser = new BrowserPage($"http://127.0.0.1:{port}/");

        await browser.WaitForHeadlineAsync("The cluster is healthy.");
        await browser.CheckAsync("see .nowhere Both services are running.");
        await browser.CheckAsync("look 16-nodes");
    }

    [BrowserFact]
    public async Task Long_names_many_problems_and_markup_from_programs_are_readable_text()
    {
        var port = FreePorts.AllocatePair();
        await using var cluster = new LoopbackCluster(1, "api: { page_shows: reasons }\n")
        {
            ExtraArguments = _ => ["--page", $"127.0.0.1:{port}"],
        };
        await cluster.StartAllAsync();
        await using var browser = new BrowserPage($"http://127.0.0.1:{port}/");

        await browser.CheckAsync("samples");
        await browser.CheckAsync("fill");
    }
}

/// <summary>Marks a test that needs a browser. Without one, the test is skipped with installation instructions.</summary>
[AttributeUsage(AttributeTargets.Method)]
public sealed class BrowserFactAttribute : FactAttribute
{
    public BrowserFactAttribute()
    {
        if (ExternalCommand.FindExecutable("chromium") is null || ExternalCommand.FindExecutable("node") is null
            || !Directory.Exists(Path.Combine(Modules, "playwright-core")))
            Skip = "No browser found. Run ./test.sh setup, and then ./test.sh system browser.";
    }

    /// <summary>Whether the test also needs a <see cref="DebianLab"/>.</summary>
    public bool NeedsLab
    {
        get;
        init
        {
            field = value;
            if (value) Skip ??= DebianLab.DescribeMissing();
        }
    }

    /// <summary>The directory into which test.sh restores the Node.js packages.</summary>
    public static string Modules { get; } = Path.Combine(ExecutablesUnderTest.RepositoryRoot, ".build", "interop", "node_modules");
}
