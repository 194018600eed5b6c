using System.Net;
using System.Net.Sockets;
using System.Text.Json;
using Membership.Changes;
using Membership.Client;
using Membership.Text;
using Membership.Web;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging.Abstractions;

namespace Membership.Page;

/// <summary>Turns the failures of requests into responses, with a sentence that the page shows as text.</summary>
internal static class PageErrors
{
    /// <summary>Starts a server whose handler may throw the exceptions of the client and of configuration changes.</summary>
    /// <exception cref="StartException">The address cannot be used.</exception>
    public static async Task<WebServer> ListenAsync(WebListener listener, RequestDelegate handle)
    {
        try
        {
            return await WebServer.StartAsync(
                listener, context => context.AnswerAsync(() => TranslateAsync(context, handle)), NullLoggerFactory.Instance);
        }
        catch (Exception error) when (error is IOException or SocketException)
        {
            throw new StartException(ExitCode.InputOutput, $"cannot listen at {listener.Endpoint}: {error.GetBaseException().Message}");
        }
    }

    private static async Task TranslateAsync(HttpContext context, RequestDelegate handle)
    {
        try
        {
            await handle(context);
        }
        catch (Exception error) when (Describe(error, context.Request) is var (status, text))
        {
            throw new RefusedRequestException(status, text);
        }
        catch (Exception bug) when (bug is not RefusedRequestException && !context.RequestAborted.IsCancellationRequested)
        {
            await Console.Error.WriteLineAsync($"internal error in {Escape.ForTerminal(context.Request.Path.Value ?? "")}: {bug}");
            throw new RefusedRequestException(HttpStatusCode.InternalServerError, "internal error; see journalctl -u membership-page");
        }
    }

    private static (HttpStatusCode Status, string Text)? Describe(Exception error, HttpRequest request) => error switch
    {
        MembershipException { Reason: MembershipReason.Denied } denied => (
            HttpStatusCode.Forbidden,
            denied.Metadata.TryGetValue("method", out var method)
                ? denied.Detail.Replace(method, "This request", StringComparison.Ordinal)
                : denied.Detail),
        MembershipException { Reason: MembershipReason.TimedOut, ErrorCode: null } => (
            HttpStatusCode.GatewayTimeout,
            $"The daemon did not respond in time.{(request.Path == "/do" ? " The action may still take effect." : "")}"),
        MembershipException refused => (HttpStatusCode.Conflict, refused.Message),
        ChangeException { Error: ChangeError.BadArgument } => (HttpStatusCode.BadRequest, error.Message),
        ChangeException { Error: ChangeError.RootRequired } => (HttpStatusCode.Forbidden, $"{error.Message}."),
        ChangeException change => (HttpStatusCode.Conflict, Describe(change)),
        JsonException => (HttpStatusCode.BadRequest, "the request is not the JSON that this address expects"),
        BadHttpRequestException bad => ((HttpStatusCode)bad.StatusCode, bad.Message),
        IOException => (HttpStatusCode.BadRequest, "the request is incomplete"),
        _ => null,
    };

    private static string Describe(ChangeException change) => change.Error switch
    {
        ChangeError.CannotEdit or ChangeError.EditRejected => $"The draft cannot be changed: {change.Message}.",
        ChangeError.NoSuchResource => $"The draft has no resource {change.Subject}.",
        ChangeError.NotManaged => "This node is not managed. To change the cluster from here, run `mbr cluster manage` on each node.",
        ChangeError.PendingEdit =>
            $"{change.Subject} was edited by hand. To keep the edit, run `mbr config apply`; to discard it, {change.Message}.",
        ChangeError.OutcomeUnknown =>
            $"The outcome is unknown: {change.Message}. Either all nodes get the change, or none. The list of versions shows which.",
        _ => $"{change.Message}.",
    };
}
