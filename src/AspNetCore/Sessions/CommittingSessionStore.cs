using Membership.Client;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Session;

namespace Membership.AspNetCore.Sessions;

/// <summary>Wraps each session of the middleware in a <see cref="CommittingSession"/>, and ties it to the current response.</summary>
internal sealed class CommittingSessionStore(ISessionStore inner, IReplica cache, IHttpContextAccessor requests) : ISessionStore
{
    public ISession Create(
        string sessionKey, TimeSpan idleTimeout, TimeSpan ioTimeout, Func<bool> tryEstablishSession, bool isNewSessionKey)
    {
        var session = new CommittingSession(inner.Create(sessionKey, idleTimeout, ioTimeout, tryEstablishSession, isNewSessionKey), cache);
        if (requests.HttpContext?.Response is { HasStarted: false } response)
            response.OnStarting(() => session.OnResponseStartingAsync(response));
        return session;
    }
}
