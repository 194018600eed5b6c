using Membership.Cli.Resources;
using Membership.Configuration;
using Membership.Text;
using Membership.V1;

namespace Membership.Cli.Configuration;

/// <summary>Takes one change of the managed configuration through its steps: show, ask, commit and wait.</summary>
internal sealed class ApplyWorkflow(ManagedConfigurationClient client, ApplyOptions options, ConfigurationChange change)
{
    private readonly CommandContext _context = client.Context;
    private List<NodeProgress> _nodes = [];
    private ResourceTable _started = new();
    private bool _isActive;

    /// <summary>True once the cluster has committed the change, even if the wait fails afterwards.</summary>
    public bool IsCommitted { get; private set; }

    /// <summary>Has this node check the change, and predicts its consequences.</summary>
    public async Task<ChangePreview> PreviewAsync(CancellationToken cancellationToken) =>
        await ChangePreview.CreateAsync(client, change.File, await ApplyAsync(isDryRun: true, cancellationToken), cancellationToken);

    /// <summary>Runs the steps and prints their results.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        var preview = await PreviewAsync(cancellationToken);
        var response = preview.DryRun;
        if (!response.Unchanged) Print(preview.Describe());
        if (!response.Unchanged && !options.IsDryRun)
        {
            var question = change.Question ?? $"Apply this as version {response.Version} on all nodes?";
            if (!options.IsConfirmed) await Prompt.RequireConfirmationAsync(_context, question, cancellationToken);
            if (change.Prepare is { } prepare) await prepare(cancellationToken);
            response = await ApplyAsync(isDryRun: false, cancellationToken);
            IsCommitted = !response.Unchanged;
        }

        Print(IsCommitted ? $"committed version {response.Version}"
            : response.Unchanged ? $"nothing to apply: the configuration equals version {response.Version}"
            : "dry run: nothing was changed");
        try
        {
            if (IsCommitted && options.Wait > TimeSpan.Zero) await WaitAsync(response.Version, cancellationToken);
            if (IsCommitted) Print(change.NextSteps.Select(static step => $"next: {step}"));
        }
        finally
        {
            if (_context.Json) await _context.Host.Out.WriteLineAsync(JsonText.Format(ToJson(response, preview)));
        }
    }

    private async Task<ApplyConfigurationResponse> ApplyAsync(bool isDryRun, CancellationToken cancellationToken)
    {
        var request = new ApplyConfigurationRequest
        {
            Content = new ConfigurationBundleContent { File = change.File },
            BaseVersion = change.BaseVersion,
            Overwrite = options.MayOverwrite,
            DryRun = isDryRun,
        };
        try
        {
            return await client.ApplyAsync(request, cancellationToken);
        }
        catch (CliException error)
        {
            // The daemon quotes the values that it rejects.
            var file = TextFileDecoder.Decode(change.File.ToByteArray());
            throw error.With(SecretRedactor.RedactMessage(error.Message, file), error.Fix);
        }
    }

    private async Task WaitAsync(ulong version, CancellationToken cancellationToken)
    {
        HashSet<NodeProgress> printed = [];
        var final = await client.WaitUntilActiveAsync(version, options.Wait, Observe, cancellationToken);
        _isActive = true;
        Print($"version {final.Desired.Version} is active");
        if (change.AddedResource is { } added) await WaitForStartAsync(added, cancellationToken);
        if (change.RemovedResource is { } removed) await WaitForRemovalAsync(removed, cancellationToken);

        void Observe(ManagedConfiguration state)
        {
            _nodes = [.. state.Nodes.Select(node => NodeProgress.From(node, version))];
            // An absent node is listed last, because the change may remove it.
            var reported = _nodes.Where((node, index) => !node.IsPending && (state.Active || state.Nodes[index].Present));
            Print(reported.Where(printed.Add).Select(static node => $"  {node}"));
        }
    }

    private async Task WaitForStartAsync(string name, CancellationToken cancellationToken)
    {
        var table = await ReadResourcesAsync(cancellationToken);
        var others = new ResourceTable { Resources = { table.Resources.Except(ResourceTableReader.FindResources(table, name)) } };
        var started = await new ResourceWaiter(_context, client.Daemon, options.Wait).WaitAsync(others, table, cancellationToken);
        _started = new ResourceTable { Nodes = { table.Nodes }, Resources = { started } };
        Print(started.Select(new ResourceFormatter(table).Describe));
    }

    private async Task WaitForRemovalAsync(string name, CancellationToken cancellationToken)
    {
        var table = await client.PollAsync(ReadResourcesAsync, each => Find(each) is null, options.Wait, cancellationToken);
        if (Find(table) is { } remaining)
            throw new CliException(
                ErrorCatalogue.ResourceWaitTimedOut, ("resource", name), ("limit", DurationAndSizeText.FormatDuration(options.Wait)),
                ("detail", new ResourceFormatter(table).Describe(remaining)));
        Print($"{name} is removed");

        ResourceStatus? Find(ResourceTable each) => each.Resources.FirstOrDefault(found => found.Name == name || found.CopyOf == name);
    }

    private Task<ResourceTable> ReadResourcesAsync(CancellationToken cancellationToken) =>
        ResourceTableReader.ReadAsync(_context, client.Daemon, cancellationToken);

    private void Print(params IEnumerable<string> lines)
    {
        if (_context.Json) return;
        foreach (var line in lines) _context.Host.Out.WriteLine(Escape.ForTerminal(line));
    }

    private ApplyJson ToJson(ApplyConfigurationResponse response, ChangePreview preview) => new(
        response.Version, change.BaseVersion, response.Unchanged, IsCommitted, _isActive, preview.ToJson(),
        _nodes.Select(NodeProgressJson.From),
        _started.Resources.Select(each => ResourceSummaryJson.From(each, new ResourceFormatter(_started))), change.NextSteps);
}
