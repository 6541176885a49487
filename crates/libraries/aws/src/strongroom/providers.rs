//! The shapes of ListIdentityProviders.

use super::{Text, TextList};
use crate::{enumeration, list, structure};

enumeration!(ProviderSource { Configuration = "Configuration", Added = "Added", Account = "Account" });
enumeration!(ProviderState { Trusted = "Trusted", Rejected = "Rejected", Overridden = "Overridden", NotSetUp = "NotSetUp" });
list!(IdentityProviderList of IdentityProvider);

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ListIdentityProvidersRequest {}
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ListIdentityProvidersResponse {
        providers: IdentityProviderList = "Providers", required;
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    IdentityProvider {
        issuer: Text = "Issuer", required;
        arn: Text = "Arn", required;
        source: ProviderSource = "Source", required;
        state: ProviderState = "State", required;
        audiences: TextList = "Audiences";
    }
}
