using System.Net;
using System.Text.Json;
using Membership.Changes;
using Membership.Client;

namespace Membership.Cli.Web;

/// <summary>Turns the failures of a request into responses, with a sentence that the page shows as text.</summary>
internal static class PageErrors
{
    public static async Task ReportAsync(WebPageResponse response, Func<Task> handle, CancellationToken cancellationToken)
    {
        try
        {
            await handle();
        }
        catch (Exception error) when (Describe(error) is var (status, text))
        {
            // An event stream that has already started simply ends. The page then shows that updates have stopped, and reconnects.
            if (!response.HasStarted) await response.SendAsync(status, text, cancellationToken);
        }
    }

    private static (HttpStatusCode Status, string Text)? Describe(Exception error) => error switch
    {
        MembershipException { Reason: MembershipReason.Denied } denied => (HttpStatusCode.Forbidden, denied.Detail),
        MembershipException refused => (HttpStatusCode.Conflict, refused.Message),
        ChangeException change => Describe(ChangeErrors.Translate(change, "the form's hints")),
        CliException { Entry: var entry } when entry == ErrorCatalogue.InvalidCommandLine => (HttpStatusCode.BadRequest, error.Message),
        CliException failure => (
            failure.Entry == ErrorCatalogue.LocalRootRequired ? HttpStatusCode.Forbidden : HttpStatusCode.Conflict,
            $"{failure.Message}\n{failure.Fix}"),
        JsonException => (HttpStatusCode.BadRequest, "the request is not the JSON that this address expects"),
        _ => null,
    };
}
