namespace Membership.Client;

/// <summary>Describes the SDK's operations in error messages.</summary>
/// <remarks>
/// An operation's name is also its span name and the value of the metric label <c>operation</c>, so it never changes. Names that would be
/// unclear in a message have a description here.
/// </remarks>
internal static class OperationNames
{
    /// <summary>Returns the phrase that begins the message of a failed operation.</summary>
    public static string Describe(string operation) => operation switch
    {
        "Asking what if" => "Simulating a scenario",
        "Asking who one is" => "Querying the caller's identity",
        "Comparing" => "Comparing the configuration",
        "Ending the wait for all" => "Cancelling wait_for_all",
        "Reading the machines" => "Reading the fencing state",
        "Reading what was switched off" => "Reading the fencing history",
        "Switching a machine off" => "Powering a node off",
        "Switching a machine on" => "Powering a node on",
        "Taking locks away" => "Revoking locks",
        "Testing power devices" => "Testing fence devices",
        _ => operation,
    };
}
