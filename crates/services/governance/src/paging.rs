//! A position in several lists of records that are read one after another.

use strongroom_aws::error::KmsException;
use strongroom_aws::strongroom::Marker;
use strongroom_base::hex;
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::page_tokens;
use strongroom_store::Cursor;

pub(crate) struct Position<'p, L> {
    /// The list that the page reads.
    pub list: L,
    pub after: Option<Cursor>,
    index: usize,
    lists: &'p [L],
}

impl<'p, L: Copy> Position<'p, L> {
    pub(crate) fn parse(
        call: &Call<'_>,
        lists: &'p [L],
        marker: Option<&Marker>,
    ) -> Result<Self, Failure> {
        let parse = || {
            let (mut index, mut cursor) = (0, Vec::new());
            if let Some(marker) = marker {
                let position = page_tokens::position(&token_scope(call), marker.as_str())?;
                let (number, digits) = position.split_once(' ')?;
                (index, cursor) = (number.parse::<usize>().ok()?, hex::decode(digits)?);
            }
            let after = (!cursor.is_empty()).then(|| Cursor::from_bytes(&cursor));
            Some(Self {
                list: *lists.get(index)?,
                after,
                index,
                lists,
            })
        };
        parse().ok_or_else(|| {
            refuse_with(
                KmsException::InvalidMarker,
                "Marker must be the NextMarker of an earlier response.",
            )
        })
    }

    /// Returns the marker of the `rest` of this list, or else of the next list.
    pub(crate) fn next(&self, call: &Call<'_>, rest: Option<&Cursor>) -> Option<Marker> {
        let index = self.index + usize::from(rest.is_none());
        let cursor = hex::encode(rest.map(Cursor::as_bytes).unwrap_or_default());
        (index < self.lists.len())
            .then(|| page_tokens::issue(&token_scope(call), &format!("{index} {cursor}")).into())
    }
}

fn token_scope(call: &Call<'_>) -> String {
    format!("{} {}", call.caller.account, call.op.name)
}
