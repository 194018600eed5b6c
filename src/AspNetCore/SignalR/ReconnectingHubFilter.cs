using Membership.Client;
using Microsoft.AspNetCore.SignalR;
using Microsoft.Extensions.DependencyInjection;

namespace Membership.AspNetCore.SignalR;

/// <summary>
/// Lets a client reconnect if an outage fails its hub's <c>OnConnectedAsync</c>. SignalR would forbid that after any exception.
/// </summary>
internal sealed class ReconnectingHubFilter : IHubFilter
{
    public async Task OnConnectedAsync(HubLifetimeContext context, Func<HubLifetimeContext, Task> next)
    {
        try
        {
            await next(context).ConfigureAwait(false);
        }
        catch (MembershipException outage) when (outage.IsTransient)
        {
            if (!context.ServiceProvider.GetRequiredService<HubBackplaneSet>().TryTurnAway(context.Context.ConnectionId, outage)) throw;
            // The hub has not accepted the connection, so none of its calls may be dispatched while it closes.
            await Task.Delay(Timeout.Infinite, context.Context.ConnectionAborted).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }
}
