using Membership.V1;

namespace Membership.Client;

/// <summary>Tests the receivers of alerts, for <c>mbr alert test</c>.</summary>
internal sealed class AlertClient(AlertService.AlertServiceClient service, MembershipClient client)
{
    /// <summary>Sends a test event to one receiver, or to all if the name is empty.</summary>
    public Task<TestAlertsResponse> TestAsync(string name, CancellationToken cancellationToken) =>
        client.CallAsync("Testing alerts", call => service.TestAlertsAsync(new TestAlertsRequest { Name = name }, call), cancellationToken);
}
