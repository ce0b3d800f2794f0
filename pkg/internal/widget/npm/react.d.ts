// The elements' types for React's JSX: import type {} from "likectl/react";
import type { DetailedHTMLProps, HTMLAttributes } from "react";
import type { LikeButton, LikeError, LikeViews } from "./index.js";

type Props<E> = DetailedHTMLProps<HTMLAttributes<E>, E> & {
  "item-type": string;
  "item-id": string | number;
  counter?: string;
  "onlike-error"?: (event: CustomEvent<LikeError>) => void;
};

declare module "react" {
  namespace JSX {
    interface IntrinsicElements {
      "like-button": Props<LikeButton> & { label?: string };
      "like-views": Props<LikeViews> & { readonly?: boolean };
    }
  }
}
