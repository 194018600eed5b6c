using System.CommandLine;
using System.Runtime.InteropServices;
using Membership.Cli.Web;

namespace Membership.Cli.Demo;

/// <summary><c>mbr demo</c>: runs a cluster of real daemons on this host's loopback addresses, without root.</summary>
internal static class DemoCommand
{
    private const int NodesDefault = 5;
    private const int NodesMax = 9;
    private const string TourScriptName = "tour";
    private const string FailoverScriptName = "failover";
    private static readonly TimeSpan ReadingPause = TimeSpan.FromSeconds(4);

    /// <summary>A frozen daemon delays each update of the page by this long. It turns grey after three seconds without an update.</summary>
    private static readonly TimeSpan PageCallTimeout = TimeSpan.FromSeconds(1.5);

    /// <summary>Builds the command.</summary>
    public static Command Create(CliHost host)
    {
        var nodes = new Option<int>("--nodes")
        {
            Description = $"Number of nodes, 1 to {NodesMax}.",
            HelpName = "N",
            DefaultValueFactory = static _ => NodesDefault,
        };
        var script = new Option<string?>("--script")
        {
            Description = "Run a scripted demo: tour (membership, quorum and message order under faults) or failover (failover of a "
                + "service). Each step is checked; exits 0 only if all steps pass.",
            HelpName = "NAME",
        };
        var keep = new Option<bool>("--keep") { Description = "Keep the temporary directory with the configuration, state and logs." };
        var page = new Option<bool>("--page") { Description = "Also serve the cluster's web page and print its URL." };
        var json = new Option<bool>("--json") { Description = "Print one JSON object per line instead of the live screen." };
        script.AcceptOnlyFromAmong(TourScriptName, FailoverScriptName);
        var command = new Command(
            "demo",
            "Run a demo cluster of real daemons on this host, without root. "
            + "Press keys to kill or freeze nodes, partition the network and watch the failover.") { nodes, script, keep, page, json };
        command.SetAction((parse, cancellationToken) =>
        {
            var count = parse.GetValue(nodes);
            if (count is < 1 or > NodesMax)
                throw new CliException(
                    ErrorCatalogue.OutOfRange, ("option", "--nodes"), ("value", count), ("minimum", 1), ("maximum", NodesMax));
            var name = parse.GetValue(script);
            var needed = name switch { TourScriptName => NodesDefault, FailoverScriptName => FailoverDemoScript.NodeCount, _ => count };
            if (needed != count && parse.GetResult(nodes) is { Implicit: false })
                throw new CliException(ErrorCatalogue.ConflictingOptions, ("option", $"--script {name}"), ("other", $"--nodes {count}"));
            return RunAsync(host, needed, name, parse.GetValue(keep), parse.GetValue(page), parse.GetValue(json), cancellationToken);
        });
        return command;
    }

    private static async Task<int> RunAsync(
        CliHost host, int nodes, string? script, bool keep, bool hasPage, bool json, CancellationToken cancellationToken)
    {
        var program = DaemonExecutable.Find(host);
        using var shutdown = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        using var hangUp = PosixSignalRegistration.Create(PosixSignal.SIGHUP, context =>
        {
            context.Cancel = true; // Clean up before exiting.
            shutdown.Cancel();
        });
        var seed = Random.Shared.Next();
        var addresses = DemoAddresses.FindWithFreePort(nodes, new Random(seed))
            ?? throw new CliException(ErrorCatalogue.NoFreeDemoPort, ("nodes", nodes));
        var service = script == TourScriptName ? null : addresses.ServiceEndpoint;
        var resources = service is null
            ? ""
            : DemoService.BuildConfiguration(
                Path.Combine(host.ProgramDirectory, "mbr"), service, host.GetEnvironmentVariable("DOTNET_ROOT"));
        var folder = await DemoFolder.CreateAsync(nodes, addresses, keep, resources);
        var isLive = host.Terminal.SupportsRedraw && !json && script is null;
        await using var page = hasPage ? StartPage(host, folder, nodes) : null;
        var pageUrl = page is null ? null : await page.ReadUrlAsync(shutdown.Token);
        using IDemoOutput output = isLive ? new DemoScreen(host.Out, host.Terminal, pageUrl ?? folder.Path)
            : json ? new JsonOutput(host.Out)
            : new PlainOutput(host.Out);
        await using var session = new DemoSession(nodes, program, folder, output, host.Time, seed, service);
        using var linkedSource = CancellationTokenSource.CreateLinkedTokenSource(shutdown.Token, session.OutputFailed);
        await session.LogAsync($"starting {nodes} daemons ({program}) in {folder.Path}, random seed {seed}");
        if (service is not null) await session.LogAsync($"demo service URL: http://{service}");
        if (pageUrl is not null) await session.LogAsync($"cluster web page: {pageUrl}");
        try
        {
            if (script is not null) return await RunScriptAsync(host, script, session, linkedSource.Token);
            await new InteractiveDemo(session)
                .RunAsync(isLive && !host.InputIsRedirected ? ConsoleKeyReader.StartReading() : null, linkedSource.Token);
            return await session.ReadStateAsync(state => state.OrderVerifier.DifferenceCount == 0, CancellationToken.None)
                ? ExitCode.Ok
                : ExitCode.Failed;
        }
        catch (OperationCanceledException) when (session.OutputError is { } error)
        {
            throw error;
        }
        catch (OperationCanceledException) when (shutdown.IsCancellationRequested && script is null)
        {
            return ExitCode.Ok; // A signal is the normal way to stop a non-interactive demo.
        }
        finally
        {
            await shutdown.CancelAsync();
        }
    }

    /// <summary>The page reads from all nodes, so it shows both sides of a partition and outlives any one node.</summary>
    private static PageProcess StartPage(CliHost host, DemoFolder folder, int nodes) => PageProcess.Start(
        host, PageCallTimeout,
        ["--local", "0", "--demo", .. Enumerable.Range(1, nodes).SelectMany(node => new[] { "--socket", folder.GetSocketPath(node) })]);

    private static async Task<int> RunScriptAsync(CliHost host, string script, DemoSession session, CancellationToken cancellationToken)
    {
        var passed = script == TourScriptName
            ? await new GuidedTourScript(session, host.Time, host.Terminal.SupportsRedraw ? ReadingPause : TimeSpan.Zero)
                .RunAsync(cancellationToken)
            : await new FailoverDemoScript(session, host.Time).RunAsync(cancellationToken);
        return passed ? ExitCode.Ok : ExitCode.Failed;
    }
}
