namespace Membership.Client;

/// <summary>Computes how often a client renews the lease on its locks or resources.</summary>
internal static class LeaseRenewalInterval
{
    /// <summary>A lease is renewed after its duration divided by this number.</summary>
    private const int RenewalsPerLease = 8;

    private static readonly TimeSpan Maximum = TimeSpan.FromSeconds(1);

    /// <summary>The minimum renewal interval, also used before the first lease arrives.</summary>
    public static readonly TimeSpan Minimum = TimeSpan.FromMilliseconds(10);

    /// <summary>Returns the delay until the next renewal of a lease of the given duration.</summary>
    public static TimeSpan ForLease(TimeSpan leaseDuration)
    {
        var pause = leaseDuration / RenewalsPerLease;
        return pause < Minimum ? Minimum : pause > Maximum ? Maximum : pause;
    }
}
