namespace Membership.Cli.Run;

/// <content>The errors of logins to the web page.</content>
internal static partial class ErrorCatalogue
{
    public static readonly ErrorEntry LoginDisabled = new("MB1871", ExitCode.Configuration,
        "logins to the web page are turned off",
        "the configuration has no api.login (docs/recipes/web-page.md)",
        "add api.login.listen with mbr config edit, and run systemctl enable --now membership-page on each node");

    public static readonly ErrorEntry PageNotServed = new("MB1872", ExitCode.Failed,
        "the web page does not respond at {address}: {detail}",
        "the page server of this node is not running, or this host has no address in the network of api.login.listen",
        "run systemctl enable --now membership-page, or see journalctl -u membership-page");

    public static readonly ErrorEntry CannotServePage = new("MB1873", ExitCode.InputOutput,
        "cannot serve the web page at {address}: {detail}",
        "another program uses the port, or this user may not use it",
        "choose another --port for mbr page, or change api.login.listen with mbr config edit");

    public static readonly ErrorEntry PageServerFailed = new("MB1874", ExitCode.InputOutput,
        "cannot run membership-page: {detail}",
        "this command runs the page server, which is a program of its own",
        "install membership-page from the same release, next to mbr or in /usr/sbin");
}
