//! ACME accounts.

use super::{
    AcmeAccountStatus, AcmeEndpointArn, AcmeExternalAccountBindingArn,
    ListAcmeAccountsRequestMaxResultsInteger, Text, Timestamp,
};
use crate::{list, structure};

list!(AcmeAccountList of AcmeAccountSummary);
list!(ContactList of Text);

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    DescribeAcmeAccountRequest {
        acme_endpoint_arn: AcmeEndpointArn = "AcmeEndpointArn", required;
        account_url: Text = "AccountUrl", required;
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    DescribeAcmeAccountResponse {
        acme_account: AcmeAccount = "AcmeAccount";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    AcmeAccount {
        account_url: Text = "AccountUrl";
        public_key_thumbprint: Text = "PublicKeyThumbprint";
        status: AcmeAccountStatus = "Status";
        created_at: Timestamp = "CreatedAt";
        acme_external_account_binding_arn: AcmeExternalAccountBindingArn = "AcmeExternalAccountBindingArn";
        contacts: ContactList = "Contacts";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    ListAcmeAccountsRequest {
        next_token: Text = "NextToken";
        max_results: ListAcmeAccountsRequestMaxResultsInteger = "MaxResults";
        acme_endpoint_arn: AcmeEndpointArn = "AcmeEndpointArn", required;
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    ListAcmeAccountsResponse {
        acme_accounts: AcmeAccountList = "AcmeAccounts";
        next_token: Text = "NextToken";
    }
}

structure! {
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    AcmeAccountSummary {
        account_url: Text = "AccountUrl";
        public_key_thumbprint: Text = "PublicKeyThumbprint";
        status: AcmeAccountStatus = "Status";
        created_at: Timestamp = "CreatedAt";
        acme_external_account_binding_arn: AcmeExternalAccountBindingArn = "AcmeExternalAccountBindingArn";
        contacts: ContactList = "Contacts";
    }
}

structure! {
    #[derive(Clone, Debug, PartialEq, Eq)]
    RevokeAcmeAccountRequest {
        acme_endpoint_arn: AcmeEndpointArn = "AcmeEndpointArn", required;
        account_url: Text = "AccountUrl", required;
    }
}
