namespace Membership.Virtual;

/// <summary>A run has come to where older versions promise nothing, and cannot be mended: what follows proves nothing.</summary>
public sealed class NothingPromisedException(string message) : Exception(message);
