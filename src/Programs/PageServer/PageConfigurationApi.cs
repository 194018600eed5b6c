using System.Net;
using System.Text.Json;
using Membership.Changes;
using Membership.Changes.Editing;
using Membership.Client;
using Membership.Configuration;
using Membership.Text;
using Membership.Web;
using Microsoft.AspNetCore.Http;

namespace Membership.Page;

/// <summary>Opens, edits, tries and applies a draft, with the editors and the workflow of the commands. Reads earlier versions.</summary>
internal sealed class PageConfigurationApi(ConfigurationClient client, EditBase installed)
{
    /// <summary>How long an apply waits for the version to become active. The live view then shows the resources.</summary>
    private static readonly TimeSpan ActivationWait = TimeSpan.FromSeconds(20);

    private string File => installed.File;

    public static async Task<IPageJson> HandleAsync(ConfigurationClient client, HttpRequest request, CancellationToken cancellationToken)
    {
        if (request.Path == "/config/versions") return await ListVersionsAsync(client, cancellationToken);
        if (request.Path == "/config/version") return await ReadVersionAsync(client, request.FindNumber("number"), cancellationToken);
        // The daemon authorizes this call before the body is read.
        var api = new PageConfigurationApi(client, await client.ReadBaseAsync([], cancellationToken));
        if (request.Path == "/config/open") return api.Open();
        var draft = await ReadDraftAsync(request, cancellationToken);
        return request.Path.Value switch
        {
            "/config/edit" => DraftEdits.Apply(api.File, draft),
            "/config/try" => await api.TryAsync(draft, cancellationToken),
            _ => await api.ApplyAsync(draft, CancellationToken.None),   // Closing the tab does not interrupt it.
        };
    }

    private static async Task<PageDraft> ReadDraftAsync(HttpRequest request, CancellationToken cancellationToken)
    {
        using var deadline = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        deadline.CancelAfter(HttpRequestLimits.TransferTimeout);
        try
        {
            return await JsonSerializer.DeserializeAsync(request.Body, PageJsonContext.Default.PageDraft, deadline.Token)
                ?? throw new JsonException();
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            throw new RefusedRequestException(HttpStatusCode.RequestTimeout, "the draft did not arrive in time");
        }
    }

    /// <summary>The summaries leave out the secret files, which a browser's session cannot read.</summary>
    private static async Task<PageVersions> ListVersionsAsync(ConfigurationClient client, CancellationToken cancellationToken)
    {
        var state = await client.GetStateAsync(cancellationToken);
        Dictionary<ulong, BundleContent?> files = [];
        foreach (var number in state.Stored.SelectMany(static each => (ulong[])[each.Version, each.Version - 1]).Distinct())
            files[number] = await client.FindBundleAsync(number, includeSecrets: false, cancellationToken);
        return new(
            state.InstalledVersion,
            state.Stored.Select(each => new PageVersion(
                each.Version, each.Author, each.StoredUnixMs, ChangeSummary.Describe(files[each.Version - 1], files[each.Version]))));
    }

    private static async Task<PageVersionFile> ReadVersionAsync(
        ConfigurationClient client, uint? number, CancellationToken cancellationToken)
    {
        var version = number ?? throw new RefusedRequestException(HttpStatusCode.BadRequest, "the request names no version");
        var text = await ReadAsync(version);
        try
        {
            return new(text, version == 0 ? null : RedactedDiff.Compare(await ReadAsync(version - 1), text).Select(DraftLine.From));
        }
        catch (ChangeException error) when (error.Error == ChangeError.NoSuchVersion)
        {
            return new(text, null);
        }

        async Task<string> ReadAsync(uint each) =>
            TextFileDecoder.Decode((await client.ReadBundleAsync(each, includeSecrets: false, cancellationToken)).File.ToByteArray());
    }

    private static RefusedRequestException CreateConflict(PageDraft draft) => new(
        HttpStatusCode.PreconditionFailed,
        $"Someone else has changed the configuration since version {draft.Base}, on which this draft is based. Nothing was applied.");

    private string? DescribeLogin(string validText) => new YamlEditor(installed.File, validText).Find(["api", "login"])?.CanonicalForm;

    private OpenedDraft Open() => new(
        installed.Text, DraftResource.ListAll(installed.Text), installed.File, installed.Version,
        ResourceForm.ListAll().Select(DraftForm.From));

    private async Task<IPageJson> TryAsync(PageDraft draft, CancellationToken cancellationToken)
    {
        ChangePreview preview;
        try
        {
            preview = await CreateWorkflow(draft).PreviewAsync(cancellationToken);
        }
        catch (ChangeException error) when (error.Error is ChangeError.Invalid or ChangeError.Refused)
        {
            // The page shows the line number, but not the name of the file.
            return new DraftErrors(
                error.Message.Split('\n').Select(line => line.Replace($"{installed.File}:", "", StringComparison.Ordinal).Trim()));
        }

        if (DescribeLogin(installed.Text) != DescribeLogin(draft.Text))
            preview.DryRun.Warnings.Add(
                "This changes api.login, and can end your use of this page. If it stops responding, run `mbr page login` again.");
        return DraftForecast.From(preview);
    }

    private async Task<DraftOutcome> ApplyAsync(PageDraft draft, CancellationToken cancellationToken)
    {
        var workflow = CreateWorkflow(draft);
        try
        {
            var preview = await workflow.PreviewAsync(cancellationToken);
            var response = await workflow.CommitAsync(preview, ActivationWait, cancellationToken);
            return response.Unchanged
                ? new("Nothing has changed.")
                : await WaitUntilActiveAsync(workflow, preview, response.Version, cancellationToken);
        }
        catch (ChangeException error) when (error.Error == ChangeError.Conflict)
        {
            throw CreateConflict(draft);
        }
    }

    /// <summary>No error undoes the commit. The change may even have withdrawn this session's right to read the configuration.</summary>
    private async Task<DraftOutcome> WaitUntilActiveAsync(
        ChangeWorkflow workflow, ChangePreview preview, ulong version, CancellationToken cancellationToken)
    {
        try
        {
            await client.WaitUntilActiveAsync(version, ActivationWait, static _ => { }, cancellationToken);
            return await workflow.FindMissedRevocationAsync(preview, cancellationToken) is { } missed
                ? new($"Version {version} is active, but {missed}.", Pending: true)
                : new($"Version {version} is active.");
        }
        catch (Exception error) when (error is ChangeException or MembershipException)
        {
            return new($"Version {version} is committed, but the wait for its installation has ended: {error.Message}", Pending: true);
        }
    }

    private ChangeWorkflow CreateWorkflow(PageDraft draft) =>
        draft.Base != installed.Version ? throw CreateConflict(draft) : new(client, new ConfigurationChange(draft.Text, installed));
}
